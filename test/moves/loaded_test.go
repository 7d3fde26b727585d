package moves

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// load fills the backend of a node that has never run, in the directory that the node will
// find it in.
func load(t *testing.T, dir string, i, keys int, lacks func(k int) bool) {
	text, err := os.ReadFile(filepath.Join(dir, "layout.json"))
	if err != nil {
		t.Error(err)
		return
	}
	l, err := layout.Parse(text)
	if err != nil {
		t.Error(err)
		return
	}
	id := l.Backends[i].ID
	s, err := store.Open(store.Options{Dir: filepath.Join(dir, "backend-"+id.Short()), Cluster: "test", ID: id})
	if err != nil {
		t.Error(err)
		return
	}
	slots := make(chan struct{}, 2048)
	for k := range keys {
		if lacks(k) {
			continue
		}
		slots <- struct{}{}
		r := storetest.Record(record.OpPut, fmt.Sprintf("some/folder/object-%d", k), 1, make([]byte, 16), nil)
		s.Put(&wire.Store{Record: r}, func(_ bool, err error) {
			if err != nil {
				t.Error(err)
			}
			<-slots
		})
	}
	for range cap(slots) {
		slots <- struct{}{}
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// summed waits until both nodes know each other and have the sums of all that they store.
func summed(t *testing.T, cl *client.Client) {
	t.Helper()
	testwait.Until(t, patience, "the digest sums", func() error {
		nodes, err := peer.Nodes(t.Context(), cl)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if n.Node == nil || len(n.Node.Backends) != 1 || n.Node.Backends[0].LiveSum == "" {
				return fmt.Errorf("node %s has none: %s", n.Name, n.Error)
			}
		}
		return nil
	})
}

// repairNow asks for a comparison, and waits until it has repaired so many objects.
func repairNow(t *testing.T, cl *client.Client, objects int) {
	t.Helper()
	_, err := topology.Comparisons(t.Context(), cl, true)
	must(t, err)
	testwait.Until(t, patience, "the repair", func() error {
		all, err := topology.Comparisons(t.Context(), cl, false)
		if err != nil {
			return err
		}
		for _, p := range all {
			if p.Is == nil {
				continue
			}
			for _, r := range *p.Is {
				if r.Error != "" && !r.Asked {
					_, err := topology.Comparisons(t.Context(), cl, true)
					return errors.Join(errors.New(r.Error), err)
				}
				if r.Repaired == uint64(objects) {
					return nil
				}
				err = fmt.Errorf("%d of %d objects are repaired", r.Repaired, objects)
			}
		}
		return err
	})
}

// growth is by how much the memory of processes has grown at most.
type growth struct {
	t     *testing.T
	nodes []*process.Member
	idle  []int64
	most  []int64
	stop  chan struct{}
	ended chan struct{}
}

func watchMemory(t *testing.T, nodes []*process.Member) *growth {
	g := &growth{t: t, nodes: nodes, most: make([]int64, len(nodes)), stop: make(chan struct{}), ended: make(chan struct{})}
	for _, n := range nodes {
		g.idle = append(g.idle, resident(t, n))
	}
	go g.watch()
	return g
}

func (g *growth) watch() {
	defer close(g.ended)
	look := time.NewTicker(5 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case <-g.stop:
			return
		case <-look.C:
		}
		for i, n := range g.nodes {
			g.most[i] = max(g.most[i], resident(g.t, n)-g.idle[i])
		}
	}
}

func (g *growth) end() []int64 {
	close(g.stop)
	<-g.ended
	return g.most
}

func resident(t *testing.T, n *process.Member) int64 {
	m, err := process.MemoryOf(n.PID())
	if err != nil {
		t.Error(err)
	}
	return m.Resident
}
