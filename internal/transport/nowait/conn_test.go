package nowait

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/net/nettest"
)

// connect returns both ends of a connection.
func connect() (dialled, accepted *Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	a, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	b, err := Listener{l}.Accept()
	if err != nil {
		return nil, nil, errors.Join(err, a.Close())
	}
	return Wrap(a.(*net.TCPConn)), b.(*Conn), nil
}

func pair(t *testing.T) (a, b *Conn) {
	a, b, err := connect()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return a, b
}

func TestIsAConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b, err := connect()
		return a, b, func() { _, _ = a.Close(), b.Close() }, err
	})
}

// TestWriteAll writes more parts than one call takes, some empty, and more bytes than the socket holds.
func TestWriteAll(t *testing.T) {
	a, b := pair(t)
	if err := a.SetWriteBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	want := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	parts := make(net.Buffers, 40) // whole calls write nothing
	for rest, i := want, 0; len(rest) > 0; i++ {
		n := min(len(rest), []int{0, 1, 32, 70_001, 300_000}[i%5])
		parts, rest = append(parts, rest[:n]), rest[n:]
	}
	go func() {
		defer a.Close()
		if n, err := a.WriteAll(append(parts, nil)); n != len(want) || err != nil {
			t.Errorf("wrote %d of %d bytes: %v", n, len(want), err)
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes, which differ from those written: %v", len(got), err)
	}
}

// TestErrors wants the errors of package net, by which package http tells a lost client from a bad request.
func TestErrors(t *testing.T) {
	a, b := pair(t)
	check := func(op string, call func([]byte) (int, error), is func(error) bool) {
		t.Helper()
		_, err := call(make([]byte, 1))
		if e, ok := err.(*net.OpError); !ok || e.Op != op || e.Addr == nil || !is(e.Err) {
			t.Errorf("%s: %v", op, err)
		}
	}
	_ = a.SetReadDeadline(time.Now())
	check("read", a.Read, func(err error) bool { return err == os.ErrDeadlineExceeded })
	_, _ = a.SetLinger(0), a.Close() // resets the connection
	check("write", a.Write, func(err error) bool { return err == net.ErrClosed })
	ofSystem := func(err error) bool { _, ok := err.(*os.SyscallError); return ok }
	check("read", b.Read, ofSystem)
	check("write", b.Write, ofSystem)
}

func TestNoAllocation(t *testing.T) {
	a, b := pair(t)
	buf := make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() { _, _ = a.Write(buf); _, _ = b.Read(buf) }); n > 0 {
		t.Errorf("%v allocations for a write and a read", n)
	}
}
