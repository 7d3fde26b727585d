package cli

import "syscall"

// endsWithParent has a command told when the process that has started it was killed.
func endsWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
