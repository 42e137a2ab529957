package process

import "syscall"

// macOS has no parent-death signal. The child stays in the parent's process group instead, so that Ctrl-C
// or closing the terminal ends both.
func childAttributes() *syscall.SysProcAttr { return nil }
