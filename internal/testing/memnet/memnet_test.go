package memnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/nettest"

	"github.com/foci-store/foci/internal/transport/interfaces"
	"github.com/foci-store/foci/internal/transport/network"
)

func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (near, far net.Conn, stop func(), err error) {
		h := New()
		l, err := network.Listen(h, "127.0.0.1:0")
		if err == nil {
			near, err = h.Dial(t.Context(), "tcp", l.Addr().String())
		}
		if err == nil {
			far, err = l.Accept()
		}
		return near, far, h.Close, err
	})
}

func TestHostsHaveTheirOwnAddresses(t *testing.T) {
	a := New("10.0.0.1", "10.0.1.1")
	b := a.AddHost("10.0.0.2", "10.0.1.2")
	defer a.Close()
	a.AddName("b.example", "10.0.0.2")
	for _, addr := range []string{":9000", "127.0.0.1:9001"} {
		if _, err := network.Listen(b, addr); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := network.Listen(b, "10.0.0.2:9000"); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a second listener on a port: %v", err)
	}
	if _, err := network.Listen(a, "10.0.0.2:1"); !interfaces.Lacks(err) {
		t.Errorf("a listener at the address of another host: %v", err)
	}
	for to, from := range map[string]string{
		"b.example:9000": "10.0.0.1", "10.0.1.2:9000": "10.0.1.1",
		"127.0.0.1:9000": "", "10.0.0.2:9001": "", "10.0.0.3:9000": "", "c.example:9000": "",
	} {
		var got string
		if c, err := a.Dial(t.Context(), "tcp", to); err == nil {
			got = c.LocalAddr().(*net.TCPAddr).IP.String()
		}
		if got != from {
			t.Errorf("the connection to %s comes from %q, want %q", to, got, from)
		}
	}
}

// A server refuses a connection and closes it. The client sends its request, and must still get the refusal.
func TestRefusalArrivesAfterTheLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New()
		h.SetLatency(time.Second)
		client, server := newConns(h.fabric, netip.AddrPort{}, netip.AddrPort{})
		began := time.Now()
		_, err := server.Write([]byte("no"))
		if err = errors.Join(err, server.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Write([]byte("hello")); err != nil {
			t.Errorf("the first write: %v", err)
		}
		if _, err := client.Write([]byte("hello")); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("the second write: %v, want a broken pipe", err)
		}
		if got, err := io.ReadAll(client); string(got) != "no" || err != nil || time.Since(began) != time.Second {
			t.Errorf("the client reads %q and %v after %v", got, err, time.Since(began))
		}
	})
}
