package node

import (
	"cmp"
	"context"
	"path/filepath"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// surveyor implements [groupcheck.Cluster].
type surveyor struct{ *layoutService }

func (s surveyor) Survey(ctx context.Context, l *layout.Snapshot, bucket string) status.Survey {
	byNode := askStorageNodes(ctx, s.layoutService, l, status.AskSurvey+bucket, func() status.Survey { return s.surveyBackends(bucket) })
	all := make(status.Survey)
	for _, b := range l.Backends {
		response, up := byNode[b.Node]
		entry, known := response[b.ID]
		switch {
		case !up:
			entry.Failure = "the node is down or does not respond"
		case !known:
			entry.Failure = "the node has not opened the backend yet"
		}
		all[b.ID] = entry
	}
	return all
}

func (s surveyor) Compliance(ctx context.Context, l *layout.Snapshot, bucket string) (all status.Compliance) {
	for _, c := range askStorageNodes(ctx, s.layoutService, l, status.AskCompliance+bucket, func() status.Compliance { return s.searchCompliance(bucket) }) {
		all = status.Compliance{Found: all.Found || c.Found, Searching: all.Searching || c.Searching, Clear: append(all.Clear, c.Clear...)}
	}
	return all
}

// NewDisks knows only this node's directories. Clients send the request for a new backend to the backend's node.
func (s surveyor) NewDisks(next *layout.Layout) map[foci.BackendID]uint64 {
	disks, taken, now := make(map[foci.BackendID]uint64), make(map[string]bool), s.layout.Load()
	for _, dir := range s.backends.dirs() {
		taken[dir] = true
	}
	for i := range next.Backends {
		if b := &next.Backends[i]; b.Node == s.self && now.Backend(b.ID) == nil {
			dir := s.backends.freeDir(next, b, taken)
			disks[b.ID], taken[dir] = futureDisk(s.cfg.FS, dir), true
		}
	}
	return disks
}

// futureDisk returns the disk of a directory that may not exist yet, or 0.
func futureDisk(fs vfs.FS, dir string) uint64 {
	for ; ; dir = filepath.Dir(dir) {
		if id, err := vfs.DiskID(fs, dir); err == nil || dir == filepath.Dir(dir) {
			return id
		}
	}
}

// askStorageNodes sends a status request to all nodes with backends, and returns the responses. The function
// local supplies this node's response.
func askStorageNodes[T any](ctx context.Context, ls *layoutService, l *layout.Snapshot, request string, local func() T) map[foci.NodeID]T {
	var mu sync.Mutex
	var asking sync.WaitGroup
	all := make(map[foci.NodeID]T)
	for _, n := range l.Nodes {
		if len(l.BackendsOf(n.ID)) == 0 {
			continue
		}
		asking.Go(func() {
			var response T
			if n.ID == ls.self {
				response = local()
			} else if len(ls.silentNodes(ctx, []foci.NodeID{n.ID})) > 0 || ls.peer.Load().Ask(ctx, n.ID, request, &response) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all[n.ID] = response
		})
	}
	asking.Wait()
	return all
}

// surveyBackends describes this node's backends for a change of the subject's groups.
func (ls *layoutService) surveyBackends(subject string) status.Survey {
	l, all := ls.layout.Load(), make(status.Survey)
	if l == nil {
		return all
	}
	for id, r := range ls.backends.refusals() {
		all[id] = status.BackendSurvey{Failure: r.why.Error()}
	}
	for id, b := range ls.backends.list() {
		var s status.BackendSurvey
		err := ls.failureOf(b)
		if err == nil {
			s.Disk, s.ReadOnly = b.DiskSpace(), b.stats().ReadOnly
			err = b.Usages("", func(bucket string, u record.Usage) bool {
				if l.MovesWith(bucket, subject) {
					s.Bytes += groupcheck.StoredBytes(u)
					s.Codable += groupcheck.CodableBytes(u)
				}
				return true
			})
		}
		if err == nil && l.SchemeOf(subject) != nil {
			var forms map[string]store.FormUsage
			forms, err = b.Forms().Usage()
			s.Coded = min(s.Bytes, uint64(max(0, forms[subject].ShardSize+forms[subject].MissingSize)))
		}
		if err != nil {
			s.Failure = err.Error()
		}
		all[id] = s
	}
	return all
}

// failureOf returns the reason why the records of an open backend cannot be used, or nil.
func (ls *layoutService) failureOf(b servedBackend) error {
	return cmp.Or(b.disk.Refusal(), b.LogDamage(), ls.backends.lost(b.ID()), ls.guard.divergence())
}
