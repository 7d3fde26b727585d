package lab

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// newNamespaces starts a process in its own network, mount and PID namespaces, and kills it
// when its parent dies.
func newNamespaces() *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL,
	}
	if uid, gid := os.Getuid(), os.Getgid(); uid != 0 {
		attr.Cloneflags |= syscall.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{HostID: uid, Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{HostID: gid, Size: 1}}
	}
	return attr
}

// enterNetwork moves the calling thread into a network namespace.
func enterNetwork(ns *os.File) error { return unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET) }

func makeMountsPrivate() error {
	return syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, "")
}

func mount(fsType, dir, options string) error { return syscall.Mount(fsType, dir, fsType, 0, options) }
func unmount(dir string) error                { return syscall.Unmount(dir, syscall.MNT_DETACH) }
