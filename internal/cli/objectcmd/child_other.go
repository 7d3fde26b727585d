//go:build !linux

package objectcmd

import "syscall"

// endsWithParent returns nil, because only Linux has a parent-death signal. Windows gets the same
// effect from guardProcess. On other systems a command keeps running if its parent is killed.
func endsWithParent() *syscall.SysProcAttr { return nil }
