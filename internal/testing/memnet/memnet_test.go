package memnet

import (
	"errors"
	"net"
	"syscall"
	"testing"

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
