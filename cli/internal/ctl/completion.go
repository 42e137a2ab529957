package ctl

import "io"

type completionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"One of bash, zsh or fish."`
}

// Each script runs clusterctl with COMP_LINE set, so candidates always match the installed version.
// Without a candidate the shell completes file names.
var completionScripts = map[string]string{
	"bash": "complete -o default -C clusterctl clusterctl\n",
	"zsh": `#compdef clusterctl
_clusterctl() {
  local -a candidates=(${(f)"$(COMP_LINE="${words[1,CURRENT]}" clusterctl)"})
  compadd -a candidates || _files
}
if [[ $funcstack[1] == _clusterctl ]]; then _clusterctl; else compdef _clusterctl clusterctl; fi
`,
	"fish": `function __clusterctl_candidates
    COMP_LINE=(commandline -cp) clusterctl | string match -r '.+'
end
complete -c clusterctl -f -n '__clusterctl_candidates >/dev/null' -a '(__clusterctl_candidates)'
`,
}

// Help is shown by clusterctl completion --help.
func (*completionCommand) Help() string {
	return "Load it with `eval \"$(clusterctl completion bash)\"`, the same for zsh, or `clusterctl completion fish | source`."
}

// Run prints the script.
func (c *completionCommand) Run(out io.Writer) error {
	_, err := io.WriteString(out, completionScripts[c.Shell])
	return err
}
