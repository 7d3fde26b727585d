package pathfinder

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	core "github.com/foci-store/foci/internal/core/path"
)

// everywhere says that all nodes are in table 0.
type everywhere struct{}

func (everywhere) Tables(foci.NodeID) []foci.Table { return []foci.Table{0} }
func (everywhere) OwnTables() []foci.Table         { return []foci.Table{0} }

// BenchmarkPaths is what a put of three replicas asks of the paths.
func BenchmarkPaths(b *testing.B) {
	p := New(Config{Membership: everywhere{}, Host: idleHost{}})
	replicas := make([]core.Replica, 3)
	for i := range replicas {
		replicas[i].Node = foci.NodeID{byte(i + 1)}
		p.machine.Linked(replicas[i].Node, 0)
		p.Up(replicas[i].Node)
	}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		order := append([]core.Replica(nil), replicas...)
		for pb.Next() {
			p.Order(0, order, core.Work{Purpose: core.ForQuery})
			for _, r := range order {
				_, _ = p.Find(r.Node)
				_, _ = p.Find(r.Node)
				p.Observe(core.Sample{Replica: r, Kind: core.Small, Took: time.Millisecond})
			}
		}
	})
}

// idleHost is a Host whose clock stands still. It cannot serve or trace requests.
type idleHost struct{ Host }

func (idleHost) Now() time.Duration { return time.Second }
func (idleHost) Rerouted()          {}
