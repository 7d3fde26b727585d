package client_test

import (
	"errors"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestTwoOperators: changes that operators make at once are made one after the other. Those
// of one group are refused while objects of it move.
func TestTwoOperators(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, nil)
		all := fill(t, c.dial(client.SessionOptions{Timeout: patience}), testmain.Size(40, 100))
		operators := []*client.Client{c.dialWith(client.Config{}), c.dialWith(client.Config{})}
		var both sync.WaitGroup
		added := make([]int, len(operators))
		for i, o := range operators {
			both.Go(func() {
				for g := range 3 {
					_, err := topology.ChangeLayout(t.Context(), o, &topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: c.Layout.Nodes[i].ID, Group: foci.Group(g + 1)}}})
					switch {
					case err == nil:
						added[i]++
					case !errors.Is(err, foci.Busy):
						t.Errorf("operator %d, group %d: %v", i, g+1, err)
					}
				}
			})
		}
		both.Wait()
		c.settled()
		l, err := topology.Layout(t.Context(), operators[0])
		if err != nil {
			t.Fatal(err)
		}
		if want := 3 + added[0] + added[1]; len(l.Backends) != want || want < 6 {
			t.Errorf("%d backends, want %d, at least 6", len(l.Backends), want)
		}
		all.check(t, operators[1].Session(client.SessionOptions{Timeout: patience}))
	})
}

// TestRefill: a node whose disk was replaced starts, and does not vote with the new one before
// an administrator has it filled.
func TestRefill(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		all := fill(t, s, 100)
		lost := c.Layout.Backends[0].ID
		if _, err := topology.ChangeLayout(t.Context(), conn, &topology.LayoutChange{Refill: lost}); !errors.Is(err, foci.Invalid) {
			t.Fatalf("a backend that is not lost: %v", err)
		}
		dir := c.Nodes[0].Status().Backends[0].Dir
		c.stop(0)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		c.start(0)
		all.check(t, s)
		if why := c.Nodes[0].Status().Backends[0].NotReady; !strings.Contains(why, "does not exist now") {
			t.Fatalf("not ready: %q", why)
		}
		soon(t, "the new directory has its place", func() bool { // the keepers may be electing a leader
			_, err := topology.ChangeLayout(t.Context(), conn, &topology.LayoutChange{Refill: lost})
			return err == nil || !c.Nodes[1].Layout().Backend(lost).Birth.IsZero()
		})
		c.settled()
		c.stop(1)
		all.check(t, s)
	})
}
