package process

import "syscall"

// ChildAttributes leaves a child in its parent's process group, so that Ctrl-C or closing the terminal
// ends both. macOS has no parent-death signal.
func ChildAttributes() *syscall.SysProcAttr { return nil }
