package peer

import (
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/probe"
)

// prober lets concurrent callers of ProbePaths share one probe.
type prober struct {
	mu      sync.Mutex
	running *probeRun // the running probe, or nil; guarded by mu
}

type probeRun struct {
	done  chan struct{} // closed when paths is set
	paths report.PathsStatus
}

// ProbePaths tests the addresses of the other nodes in the route tables that
// this process uses. It takes seconds if an address does not respond.
func (p *Peer) ProbePaths() report.PathsStatus {
	t := &p.prober
	t.mu.Lock()
	if run := t.running; run != nil {
		t.mu.Unlock()
		<-run.done
		return run.paths
	}
	run := &probeRun{done: make(chan struct{})}
	t.running = run
	t.mu.Unlock()
	run.paths = p.probePaths()
	t.mu.Lock()
	t.running = nil
	t.mu.Unlock()
	close(run.done)
	return run.paths
}

func (p *Peer) probePaths() report.PathsStatus {
	s := report.PathsStatus{Tables: p.OwnTables(), Classes: map[foci.Class][]foci.Table{}}
	for class := range p.cfg.Mesh.Classes {
		if t := p.cfg.Mesh.Classes[class].Tables; len(t) > 0 {
			s.Classes[foci.Class(class)] = t.List()
		}
	}
	var targets []probe.Target
	for _, r := range p.Known() {
		if r.Node == p.cfg.Mesh.Node || r.Role != foci.RoleData {
			continue
		}
		for _, text := range r.Addrs {
			if a, err := route.ParseAddress(text); err == nil && slices.Contains(s.Tables, a.Table) {
				targets = append(targets, probe.Target{Node: r.Node, Addr: a})
			}
		}
	}
	cfg := p.cfg.Mesh
	cfg.Cluster = p.mesh.Cluster()
	s.Probes = probe.All(p.ctx, cfg, targets)
	return s
}
