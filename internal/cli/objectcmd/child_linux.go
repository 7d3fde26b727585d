package objectcmd

import "syscall"

// endsWithParent returns attributes that make the kernel send SIGTERM to a child process when its
// parent dies.
func endsWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
