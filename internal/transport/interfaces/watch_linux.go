package interfaces

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// settle is the debounce delay, because one interface change causes several
// netlink messages.
const settle = 50 * time.Millisecond

// retry is the delay before Watch repeats a callback that returned false.
const retry = time.Second

// Watch calls the changed callback at the start and after every change of the interfaces or
// their addresses, until ctx is done. If the callback returns false, Watch calls it
// again a second later. Watch fails if the kernel's notifications are
// unavailable.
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
	done := changed() // cover changes from before the socket was bound
	for pending := false; ; {
		var until time.Time
		switch {
		case pending:
			until = time.Now().Add(settle)
		case !done:
			until = time.Now().Add(retry)
		}
		_ = socket.SetReadDeadline(until) // sockets support deadlines
		if ctx.Err() != nil {
			return nil
		}
		switch _, err := socket.Read(messages); {
		case err == nil, errors.Is(err, unix.ENOBUFS): // ENOBUFS means lost messages, which also indicate a change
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
