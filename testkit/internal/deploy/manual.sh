# What all parts of .ci/deploy share.
parts=$SOURCE/testkit/internal/deploy

# fail MESSAGE ends the part. A part may redefine diagnose to show more.
diagnose() { :; }
fail() { trap - ERR; echo "FAIL: $*" >&2; diagnose >&2 || true; exit 1; }
trap '[ "$BASH_SUBSHELL" != 0 ] || fail "${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND"' ERR
step() { printf -- '-- %s (%ss)\n' "$*" "$SECONDS"; }

# block PAGE TEXT prints the one sh block of docs/PAGE.md that contains the text.
block() {
  text=$2 awk '/^```sh$/ { inside = 1; lines = ""; next }
    /^```$/ && inside { inside = 0; if (index(lines, ENVIRON["text"])) { printf "%s", lines; found++ } }
    inside { lines = lines $0 "\n" }
    END { exit found != 1 }' "$SOURCE/docs/$1.md" || fail "docs/$1.md needs exactly one block with: $2"
}
# manual PAGE TEXT runs that block.
manual() {
  local commands
  commands=$(block "$@")
  eval "$commands"
}

# expect REGEX COMMAND… checks the output of a command, whatever its exit code.
expect() {
  local output
  output=$("${@:2}" 2>&1) || true
  [[ $output =~ $1 ]] || fail "${*:2}: want $1, got: $output"
}
# eventually SECONDS REGEX COMMAND… repeats a command until its output matches.
eventually() {
  local output deadline=$((SECONDS + $1))
  until output=$("${@:3}" 2>&1) || true; [[ $output =~ $2 ]]; do
    [ $SECONDS -lt $deadline ] || fail "${*:3}: want $2 within $1 s, got: $output"
    sleep 1
  done
}
# refused REGEX COMMAND… checks that a command fails, and what it says.
refused() {
  local output
  if output=$("${@:2}" 2>&1); then fail "${*:2} succeeded: $output"; fi
  [[ $output =~ $1 ]] || fail "${*:2}: want $1, got: $output"
}
