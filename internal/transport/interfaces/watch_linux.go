package interfaces

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// settle is how long a change of the interfaces is awaited to be complete: one command
// causes several messages.
const settle = 50 * time.Millisecond

// retry is when changed is called again if it could not do all.
const retry = time.Second

// Watch calls changed once, after each change of the interfaces and their addresses, and a
// little after a call that returned false, until ctx ends. It fails where the kernel does
// not tell of changes.
func Watch(ctx context.Context, changed func() bool) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	socket := os.NewFile(uintptr(fd), "netlink")
	defer socket.Close()
	groups := uint32(unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR)
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		return os.NewSyscallError("bind", err)
	}
	defer context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Now()) })()
	messages := make([]byte, 1<<16)
	done := changed() // what happened before the socket was bound
	for pending := false; ; {
		var until time.Time
		switch {
		case pending:
			until = time.Now().Add(settle)
		case !done:
			until = time.Now().Add(retry)
		}
		_ = socket.SetReadDeadline(until) // a socket has deadlines
		if ctx.Err() != nil {
			return nil
		}
		switch _, err := socket.Read(messages); {
		case err == nil, errors.Is(err, unix.ENOBUFS): // some were lost: there is a change all the same
			pending = true
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			pending, done = false, changed()
		default:
			return err
		}
	}
}
