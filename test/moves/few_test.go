package moves

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
)

// TestFewReplicas moves everything from one node to another and back, in clusters of one
// group and of two, in which no replica can be missed. No operation may fail.
func TestFewReplicas(t *testing.T) {
	asked(t)
	for groups := 1; groups <= 2; groups++ {
		t.Run(fmt.Sprint(groups), func(t *testing.T) {
			c := start(t, groups, "")
			cl := dial(t, client.Config{Remotes: c.Remotes()})
			s := cl.Session(client.SessionOptions{})
			objects := sized(20_000)
			fill(t, s, "moves", objects, 1024)
			load := startSteady(t, s, 100)
			addr, err := c.Join(binary, "", time.Minute)
			must(t, err)
			began := time.Now()
			change(t, c, "node", "add", addr, "--name", "other", "--group", "1")
			change(t, c, "backend", "remove", backendOf(t, cl, "n1"))
			change(t, c, "backend", "add", "n1", "--group", "1")
			change(t, c, "backend", "remove", backendOf(t, cl, "other"))
			took := time.Since(began)
			load.end()
			each(t, objects, func(i int) error { return get(t.Context(), s, name("moves", i), 1024) })
			t.Logf("4 moves in %v: %v, %d failed", took.Round(time.Millisecond), load.times(), load.failed)
		})
	}
}

// backendOf is the backend of a node that has one.
func backendOf(t *testing.T, cl *client.Client, node string) string {
	t.Helper()
	l, err := topology.Layout(t.Context(), cl)
	must(t, err)
	for _, b := range l.Backends {
		if b.Name == node {
			return b.ID.String()
		}
	}
	t.Fatalf("node %s has no backend", node)
	return ""
}

// TestSlowPut puts 4 MiB over a link of 1 Mbit/s, which takes minutes, while the layout
// changes all the time. Each change moves one or two percent of a group's objects: a put
// begins again when its own object is among them.
func TestSlowPut(t *testing.T) {
	asked(t)
	c := start(t, 3, "")
	cl := dial(t, client.Config{Remotes: c.Remotes()})
	fill(t, cl.Session(client.SessionOptions{}), "moves", 2000, 1024)
	addr, err := c.Join(binary, "", time.Minute)
	must(t, err)
	change(t, c, "node", "add", addr, "--name", "n4", "--group", "1")
	grows := backendOf(t, cl, "n4")
	slow := dial(t, client.Config{Remotes: []string{slowLink(t, c.Remotes()[1], 1e6/8)}, Stay: true, Timeout: patience})
	size := int64(sized(foci.MaxPayload))
	ended := make(chan error, 1)
	began := time.Now()
	go func() {
		_, err := slow.Session(client.SessionOptions{}).Put(t.Context(), name("slow", 0), io.LimitReader(zeros{}, size), size, client.PutOptions{})
		ended <- err
	}()
	for changes := 0; ; changes++ {
		select {
		case err := <-ended:
			must(t, err)
			t.Logf("%d bytes took %v, during %d changes of the layout", size, time.Since(began).Round(time.Second), changes)
			must(t, get(t.Context(), cl.Session(client.SessionOptions{}), name("slow", 0), int(size)))
			return
		case <-time.After(changeEvery):
			change(t, c, "backend", "weight", grows, fmt.Sprint(104+4*changes))
		}
	}
}

// changeEvery is the pause between two changes of the layout.
const changeEvery = 2 * time.Second

// zeros is endless content.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
