package peer_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/network"
)

func ready(t *testing.T, p *peer.Peer, limit time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return p.Ready(ctx)
}

func TestReadyWithoutAnybody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := testports.Addr(t), testports.Addr(t)
		rs := newReplicas(t, 1, nil)
		p := rs.join(func(c *peer.Config) { c.Seeds = []route.Remote{remote(t, a), remote(t, b)} })
		err := testwait.Return(t, time.Minute, "Ready fails before its deadline", func() error { return ready(t, p, time.Hour) })
		if !errors.Is(err, foci.Unreachable) {
			t.Fatalf("got %v, want %v", err, foci.Unreachable)
		}
		for _, s := range []string{a, b, "refused"} {
			if !strings.Contains(err.Error(), s) {
				t.Errorf("%q does not say %q", err, s)
			}
		}
		if _, err := p.Config("bucket", foci.ID{}, foci.Quorum, 1); !errors.Is(err, foci.NotReady) || !strings.Contains(err.Error(), "foci init") {
			t.Errorf("without a layout: %v", err)
		}
	})
}

// TestReadyWaitsForAllSeeds: one seed that refuses again and again is not all.
func TestReadyWaitsForAllSeeds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rs := newReplicas(t, 1, nil)
		slow, err := network.Listen(bubble.Net(t), "127.0.0.1:0") // accepts, and says nothing
		if err != nil {
			t.Fatal(err)
		}
		defer slow.Close()
		p := rs.join(func(c *peer.Config) {
			c.Seeds = []route.Remote{remote(t, testports.Addr(t)), remote(t, slow.Addr().String())}
		})
		if err := ready(t, p, 600*time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("it gave up before the slow seed was tried: %v", err)
		}
	})
}

func TestReadyByTheSecondSeed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rs := newReplicas(t, 3, nil)
		p := rs.join(func(c *peer.Config) {
			c.Seeds = []route.Remote{remote(t, testports.Addr(t)), remote(t, rs.addrs[1])}
		})
		if err := ready(t, p, 10*time.Second); err != nil {
			t.Fatal(err)
		}
	})
}

func TestReadyAtAnotherCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rs := newReplicas(t, 1, nil)
		p := rs.join(func(c *peer.Config) {
			c.Mesh.Cluster = "mine"
			c.Seeds = append(c.Seeds, remote(t, testports.Addr(t)))
		})
		err := ready(t, p, 10*time.Second)
		if !errors.Is(err, foci.Denied) || foci.KindOf(err) != foci.Denied || !strings.Contains(err.Error(), `"mine"`) || !strings.Contains(err.Error(), `"test"`) {
			t.Fatal(err)
		}
	})
}

// TestLayoutThatCannotBeKept is not used, nor is one of another cluster.
func TestLayoutThatCannotBeKept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rs := newReplicas(t, 1, nil)
		p := rs.connect(func(c *peer.Config) {
			c.Adopted = func(s *layout.Snapshot) error {
				if s.Epoch == 2 {
					return foci.Errorf(foci.ReadOnly, "the disk is full")
				}
				return nil
			}
		})
		next := rs.layout.Load().Clone()
		next.Epoch = 2
		if err := p.Adopt(next); !errors.Is(err, foci.ReadOnly) || p.Layout().Epoch != 1 {
			t.Fatalf("%v, epoch %d", err, p.Layout().Epoch)
		}
		other := next.Clone()
		other.Epoch, other.Cluster = 3, "other"
		if err := p.Adopt(other); !errors.Is(err, foci.Denied) || p.Layout().Epoch != 1 {
			t.Fatalf("%v, epoch %d", err, p.Layout().Epoch)
		}
		next = next.Clone()
		next.Epoch = 4
		if err := p.Adopt(next); err != nil || p.Layout().Epoch != 4 {
			t.Fatalf("%v, epoch %d", err, p.Layout().Epoch)
		}
	})
}

// TestNearestFirst: an owner that no channel leads to is asked last.
func TestNearestFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rs := newReplicas(t, 3, nil)
		p := rs.connect(nil)
		rs.stop(1)
		id := foci.ObjectID(foci.Name{Bucket: "bucket", Key: "k"})
		testwait.Until(t, time.Minute, "the lost node comes last", func() error {
			for range 9 { // those equally near take turns
				cfg, err := p.Config("bucket", id, foci.Quorum, p.Now()+time.Second)
				if err != nil || cfg.Plan.Groups[2] != 2 {
					return fmt.Errorf("%v, %w", cfg.Plan.Groups, err)
				}
			}
			return nil
		})
	})
}

// TestUnknownTargets end at once.
func TestUnknownTargets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rs := newReplicas(t, 1, nil)
		p := rs.connect(nil)
		for _, m := range []codec.Message{
			&wire.Query{Target: wire.Target{Epoch: 1, Group: 9}},
			&wire.List{Target: wire.Target{Epoch: 1, Group: 1, Backend: foci.BackendID{9}}},
		} {
			if _, _, err := p.Call(t.Context(), m, foci.Reg, p.Now()+time.Hour); !errors.Is(err, foci.NoRoute) {
				t.Errorf("%T: %v", m, err)
			}
		}
	})
}

// TestReadyInATableOfNobody: waiting cannot help who may use only tables in
// which no node has an address.
func TestReadyInATableOfNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rs := newReplicas(t, 3, nil)
		p := rs.join(func(c *peer.Config) {
			c.Seeds = []route.Remote{remote(t, rs.addrs[0])}
			c.Tables = foci.TablesInOrder(7)
		})
		err := ready(t, p, time.Minute)
		if !errors.Is(err, foci.NoRoute) || !strings.Contains(err.Error(), "7") {
			t.Fatalf("%v", err)
		}
	})
}

// TestDeadSeedsDelayNobody checks on a fake clock that a peer neither waits for silent seeds while another
// seed responds, nor keeps trying when every seed refuses the connection.
func TestDeadSeedsDelayNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const silent, alsoSilent, refusing = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"
		rs := newReplicas(t, 1, nil)
		dial := rs.dial
		rs.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == silent || addr == alsoSilent {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return dial(ctx, network, addr)
		}
		p := rs.join(func(c *peer.Config) {
			c.Seeds = append([]route.Remote{remote(t, silent), remote(t, refusing), remote(t, alsoSilent)}, c.Seeds...)
		})
		if err := ready(t, p, time.Second); err != nil {
			t.Errorf("with one live seed: %v", err)
		}
		began := time.Now()
		p = rs.join(func(c *peer.Config) { c.Seeds = []route.Remote{remote(t, refusing)} })
		if err := ready(t, p, time.Minute); !errors.Is(err, foci.Unreachable) || time.Since(began) > time.Second {
			t.Errorf("without a live seed: got %v after %v, want %v at once", err, time.Since(began), foci.Unreachable)
		}
	})
}
