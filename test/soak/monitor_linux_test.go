package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/test/process"
)

// The limits of every process. The workload keeps a constant amount of data, so the limits do not depend on the duration.
const (
	maxMemory    = 512 << 20
	maxOpenFiles = 600
)

// processes is the set of processes that should be running.
type processes struct {
	mu   sync.Mutex
	pids map[string]int
}

func (p *processes) add(name string, pid int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pids == nil {
		p.pids = map[string]int{}
	}
	p.pids[name] = pid
}

func (p *processes) remove(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.pids, name)
}

// resources is the usage of one process.
type resources struct{ memory, files int64 }

// measure returns the usage of each process by name. It fails if a process has ended or exceeds a limit.
func (p *processes) measure() (map[string]resources, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[string]resources{}
	for name, pid := range p.pids {
		memory, errMemory := process.MemoryOf(pid)
		files, errFiles := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
		if err := errors.Join(errMemory, errFiles); err != nil {
			return nil, fmt.Errorf("the process %s has ended by itself: %w", name, err)
		}
		r := resources{memory.Anonymous, int64(len(files))}
		if r.memory > maxMemory || r.files > maxOpenFiles {
			return nil, fmt.Errorf("the process %s has %d MiB of memory and %d open files, want at most %d and %d", name, r.memory>>20, r.files, maxMemory>>20, maxOpenFiles)
		}
		all[name] = r
	}
	return all, nil
}

// view is the cluster's status at about one moment.
type view struct {
	began  time.Time
	nodes  []peer.NodeStatus
	layout *topology.LayoutStatus
}

// run identifies one process of a node. The node's counters start at zero in each process.
type run struct {
	node        foci.NodeID
	incarnation foci.Incarnation
}

// changes counts how often a value differs from the value before. The zero value stands for an unknown value.
type changes[T comparable] struct {
	last  T
	count int64
}

func (c changes[T]) with(value T) changes[T] {
	var unknown T
	if value != unknown && value != c.last {
		c.last, c.count = value, c.count+1
	}
	return c
}

// observations is everything that the monitor has seen.
type observations struct {
	view         view
	reports      map[run]*report.NodeReport // reports holds the last report of each process.
	certificates map[run]changes[time.Time]
	scrubs       map[string]changes[int64] // scrubs counts the finished scrubs by directory.
	credential   changes[string]           // credential counts the contents of the workload's credential file.
	backups      changes[time.Time]        // backups counts the start times of complete backups.
	usage        map[string]resources
	peak         resources
}

// monitor reads the status of the cluster and of its processes in the background.
type monitor struct {
	mu   sync.Mutex
	seen observations
}

// observed returns a copy of the observations.
func (m *monitor) observed() observations {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.seen
	o.reports, o.certificates, o.scrubs = maps.Clone(o.reports), maps.Clone(o.certificates), maps.Clone(o.scrubs)
	return o
}

func (m *monitor) update(change func(*observations)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.seen)
}

// startMonitor returns a function that stops the monitor.
func (s *soak) startMonitor() (stop func()) {
	s.monitor.seen = observations{reports: map[run]*report.NodeReport{}, certificates: map[run]changes[time.Time]{}, scrubs: map[string]changes[int64]{}}
	ctx, cancel := context.WithCancel(s.t.Context())
	var tasks sync.WaitGroup
	tasks.Go(func() { repeat(ctx, s.uploadInterval(), func() { s.observeCluster(ctx) }) })
	tasks.Go(func() { repeat(ctx, time.Second, s.observeProcesses) })
	tasks.Go(func() { repeat(ctx, s.backupPeriod/4, func() { s.observeBackups(ctx) }) })
	tasks.Go(func() { repeat(ctx, time.Minute, s.printProgress) })
	return func() {
		cancel()
		tasks.Wait()
	}
}

// observeCluster keeps the previous view if the cluster does not respond.
func (s *soak) observeCluster(ctx context.Context) {
	v := view{began: time.Now()}
	var errNodes, errLayout error
	v.nodes, errNodes = peer.Nodes(ctx, s.observer)
	v.layout, errLayout = topology.Layout(ctx, s.observer)
	if err := errors.Join(errNodes, errLayout); err != nil {
		if ctx.Err() == nil {
			s.logf("the status is unavailable: %v", err)
		}
		return
	}
	s.monitor.update(func(o *observations) {
		o.view = v
		for _, n := range v.nodes {
			if n.Node == nil {
				continue
			}
			r := run{n.ID, n.Node.Incarnation}
			o.reports[r], o.certificates[r] = n.Node, o.certificates[r].with(n.Node.Certificate.UTC())
			for _, b := range n.Node.Backends {
				o.scrubs[b.Dir] = o.scrubs[b.Dir].with(b.Scrubbed)
			}
		}
	})
}

func (s *soak) observeProcesses() {
	usage, errUsage := s.running.measure()
	credential, errCredential := os.ReadFile(s.credential)
	if err := errors.Join(errUsage, errCredential); err != nil {
		s.t.Error(err)
		return
	}
	s.monitor.update(func(o *observations) {
		o.usage, o.credential = usage, o.credential.with(string(credential))
		for _, r := range usage {
			o.peak = resources{max(o.peak.memory, r.memory), max(o.peak.files, r.files)}
		}
	})
}
