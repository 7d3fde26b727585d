package mesh

import (
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/transport/interfaces"
)

// TestListenersFollowInterfaces takes the address of one listener away and gives it back. The
// channel that it had accepted goes on, and new ones are refused meanwhile.
func TestListenersFollowInterfaces(t *testing.T) {
	server := startNode(t, 1, func(c *Config) {
		c.Listen = []Listener{{Addr: "127.0.0.1:0", Table: 0}, {Addr: testports.Addr(t), Table: 1}}
	})
	client := startClient(t)
	at := server.Addrs()
	second := addrOf(at[1].String())
	l, err := client.Dial(t.Context(), second, true)
	if err != nil {
		t.Fatal(err)
	}
	server.cfg.Listen[1].Addr = at[1].String() // the same port again
	server.rebind(func(l Listener) bool { return l.Table == 0 })
	if got := server.listening(); !slices.Equal(got, []bool{true, false}) || len(server.Addrs()) != 1 {
		t.Fatalf("listening: %v", got)
	}
	if _, err := startClient(t).Dial(t.Context(), second, true); err == nil {
		t.Error("an address without an interface was dialled")
	}
	if !l.Up() {
		t.Error("the accepted channel was closed")
	}
	server.rebind(func(Listener) bool { return true })
	if _, err := startClient(t).Dial(t.Context(), second, true); err != nil {
		t.Error(err)
	}
}

// TestListenWithoutInterface starts with an address that this host does not have: that is
// an error only if there is no other.
func TestListenWithoutInterface(t *testing.T) {
	foreign := Listener{Addr: "192.0.2.1:1025", Table: 1} // for documentation: no host has it
	if interfaces.Has(foreign.ip()) {
		t.Skip("this system binds addresses that it does not have")
	}
	server := startNode(t, 1, func(c *Config) {
		c.Insecure, c.Listen = true, []Listener{{Addr: "127.0.0.1:0"}, foreign}
	})
	if got := server.listening(); !slices.Equal(got, []bool{true, false}) {
		t.Errorf("listening: %v", got)
	}
	cfg := server.cfg
	cfg.Listen = []Listener{foreign}
	if m, err := New(cfg); err == nil {
		t.Errorf("a node listens nowhere: %v", m.Close())
	}
}
