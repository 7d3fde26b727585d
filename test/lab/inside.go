package lab

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
)

// Listen opens a TCP listener for the test in the host's namespace, with keepalive disabled.
func (h *Host) Listen(port int) net.Listener {
	h.lab.t.Helper()
	var l net.Listener
	err := h.enter(func() (err error) {
		bare := net.ListenConfig{KeepAlive: -1}
		l, err = bare.Listen(context.Background(), "tcp", fmt.Sprintf("%v:%d", h.Addr(), port))
		return err
	})
	if err != nil {
		h.lab.t.Fatal(err)
	}
	h.lab.t.Cleanup(func() { _ = l.Close() })
	return l
}

// Dial opens a TCP connection from the host.
func (h *Host) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = h.enter(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// enter runs f on a thread in the host's network namespace. Sockets that f creates stay in
// that namespace.
func (h *Host) enter(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread exits with the goroutine
		ns, err := os.Open("/var/run/netns/" + h.ns)
		if err == nil {
			err = enterNetwork(ns)
			_ = ns.Close() // closing does not affect the thread's namespace
		}
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}
