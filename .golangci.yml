# Run .ci/lint. It appends the exemptions of older files, so exclusions.rules must stay last.
version: "2"
run:
  relative-path-mode: gomod
  allow-serial-runners: true
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - gochecksumtype
    - govet
    - nolintlint
    - sloglint
    - staticcheck
    - unused
  settings:
    exhaustive:
      # A default that panics is the house form of "cannot happen", here and in sum types.
      default-signifies-exhaustive: true
    gochecksumtype:
      default-signifies-exhaustive: true
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      attr-only: false
      no-global: all
    depguard:
      rules:
        cores:
          files: ["**/actors/core/**", "!$test"]
          deny:
            # Durations are allowed; testkit/tidy checks that no core reads the clock.
            - {pkg: math/rand, desc: randomness travels in the command}
            - {pkg: log/slog, desc: the shell logs events}
            - {pkg: github.com/asynkron, desc: cores know no actors}
  exclusions:
    generated: disable
    rules:
      # Generated code follows its schema, not our taste.
      - path: _gen\.go$
        linters: [staticcheck, unused]
      # A status line that cannot be printed must not interrupt a failover or a failback.
      - path: (^|/)cli/
        linters: [errcheck]
        text: "`fmt\\.Fprint"
