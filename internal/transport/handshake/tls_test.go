package handshake

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
)

// beginTLS starts an incoming TLS handshake and waits until it blocks. It returns a channel for the
// result of Accept.
func beginTLS(t *testing.T, e *Endpoint) <-chan error {
	t.Helper()
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _ = theirs.Close() })
	result := make(chan error, 1)
	go func() {
		_, err := e.Accept(ours, 1)
		result <- err
	}()
	if _, err := theirs.Write([]byte{recordHandshake}); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return result
}

// takeAllSlots makes the CPU look busy with other handshakes until the test ends.
func takeAllSlots(t *testing.T, e *Endpoint) {
	for range cap(e.cpuSlots) {
		e.cpuSlots <- struct{}{}
	}
	t.Cleanup(func() {
		for range cap(e.cpuSlots) {
			<-e.cpuSlots
		}
	})
}

// TestEvictedHandshakeEnds checks that an evicted handshake ends without waiting for a CPU slot.
// Otherwise a flood of connections would pile up goroutines beyond the limit.
func TestEvictedHandshakeEnds(t *testing.T) {
	for name, started := range map[string]bool{"before its first slot": false, "after a read": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				creds, err := auth.WithKey(auth.Key{1}).For("test", foci.NodeID{}, foci.RoleTransport)
				if err != nil {
					t.Fatal(err)
				}
				e := New(Config{Auth: creds, Unauthenticated: tlsLimitDivisor}) // one TLS handshake at a time
				if !started {
					takeAllSlots(t, e)
				}
				oldest := beginTLS(t, e)
				if started {
					takeAllSlots(t, e)
				}
				beginTLS(t, e)
				select {
				case err := <-oldest:
					if foci.KindOf(err) != foci.Denied {
						t.Errorf("the evicted handshake returned %v, want a denial", err)
					}
				default:
					t.Error("the evicted handshake is still running")
				}
				if taken := len(e.cpuSlots); taken != cap(e.cpuSlots) {
					t.Errorf("%d of %d slots are taken: the evicted handshake released a slot that it did not hold", taken, cap(e.cpuSlots))
				}
			})
		})
	}
}

// Only a data node that misses a certain member counts as a foreign node. A client or a joining node with a wrong key
// must not stop a new cluster, and neither must a member whose handshake fails for another reason.
func TestForeignNode(t *testing.T) {
	endpoint := func(key byte, id foci.NodeID, role foci.Role) *Endpoint {
		creds, err := auth.WithKey(auth.Key{key}).For("test", id, role)
		if err != nil {
			t.Fatal(err)
		}
		return New(Config{Auth: creds, Node: id, Role: role, Unauthenticated: 16})
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	own, caller, lost := foci.NodeID{1}, foci.NodeID{2}, foci.NodeID{3}
	for name, test := range map[string]struct {
		from      *Endpoint
		expects   foci.NodeID
		hangsUp   bool
		isForeign bool
	}{
		"former peer":      {from: endpoint(2, caller, foci.RoleData), expects: lost, isForeign: true},
		"seed":             {from: endpoint(2, caller, foci.RoleData)},
		"client":           {from: endpoint(2, foci.NodeID{}, foci.RoleTransport), expects: lost},
		"impatient member": {from: endpoint(1, caller, foci.RoleData), expects: own, hangsUp: true},
	} {
		go func() {
			conn, err := net.Dial("tcp", listener.Addr().String())
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = conn.Close() })
			if test.hangsUp {
				_ = conn.SetReadDeadline(time.Unix(1, 0))
				defer conn.Close()
			}
			_, _ = test.from.Dial(conn, Target{Node: test.expects})
		}()
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, err = endpoint(1, own, foci.RoleData).Accept(conn, 0)
		if err == nil || errors.Is(err, ErrForeignNode) != test.isForeign {
			t.Errorf("%s: the error is %v", name, err)
		}
		_ = conn.Close()
	}
}
