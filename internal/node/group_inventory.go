package node

import (
	"cmp"
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// inventoryTaker implements [groupcheck.Cluster].
type inventoryTaker struct{ *layoutService }

// resizingInventoryTaker is an inventoryTaker for a request that sets the minimum size of a bucket's erasure coding.
type resizingInventoryTaker struct {
	inventoryTaker
	minSize int64 // minSize is zero if the request keeps the size.
}

func (s resizingInventoryTaker) Inventory(ctx context.Context, l *layout.Snapshot, bucket string) status.Inventory {
	if s.minSize != 0 {
		bucket += " " + strconv.FormatInt(s.minSize, 10)
	}
	return s.inventoryTaker.Inventory(ctx, l, bucket)
}

func (s inventoryTaker) Inventory(ctx context.Context, l *layout.Snapshot, bucket string) status.Inventory {
	byNode := askStorageNodes(ctx, s.layoutService, l, status.AskInventory+bucket, func() status.Inventory { return s.describeBackends(bucket) })
	inventory := status.JoinInventories(l, byNode)
	inventory.AddPlanned(s.layout.Load(), l.Layout)
	return inventory
}

func (s inventoryTaker) Compliance(ctx context.Context, l *layout.Snapshot, bucket string) (all status.Compliance) {
	for _, c := range askStorageNodes(ctx, s.layoutService, l, status.AskCompliance+bucket, func() status.Compliance { return s.searchCompliance(bucket) }) {
		all = status.Compliance{Found: all.Found || c.Found, Searching: all.Searching || c.Searching, Clear: append(all.Clear, c.Clear...)}
	}
	return all
}

// NewDisks knows only this node's directories. Clients send the request for a new backend to the backend's node.
func (s inventoryTaker) NewDisks(next *layout.Layout) map[foci.BackendID]uint64 {
	disks, taken, now := make(map[foci.BackendID]uint64), make(map[string]bool), s.layout.Load()
	for _, dir := range s.backends.dirs() {
		taken[dir] = true
	}
	for i := range next.Backends {
		if b := &next.Backends[i]; b.Node == s.self && now.Backend(b.ID) == nil {
			dir := s.cfg.freeDir(next, b, taken)
			disks[b.ID], _ = vfs.DiskID(s.cfg.FS, existingParent(s.cfg.FS, dir)) // The ID of an unknown disk is 0.
			taken[dir] = true
		}
	}
	return disks
}

// existingParent returns the nearest directory that exists, starting at dir itself.
func existingParent(fs vfs.FS, dir string) string {
	for ; ; dir = filepath.Dir(dir) {
		if _, err := fs.Stat(dir); err == nil || dir == filepath.Dir(dir) {
			return dir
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

// describeBackends describes this node's backends for a change of groups. The request is the text after [status.AskInventory].
func (ls *layoutService) describeBackends(request string) status.Inventory {
	l, all := ls.layout.Load(), make(status.Inventory)
	if l == nil {
		return all
	}
	subject, size, _ := strings.Cut(request, " ")
	minSize := l.SchemeOf(subject).Threshold()
	if n, err := strconv.ParseUint(size, 10, 32); err == nil {
		minSize = uint32(n)
	}
	for id, r := range ls.backends.refusals() {
		if !l.IsVacant(id) {
			all[id] = status.BackendInventory{Failure: r.why.Error(), Place: ls.cfg.Place}
		}
	}
	var mu sync.Mutex
	var polling sync.WaitGroup
	for id, b := range ls.backends.list() {
		polling.Go(func() {
			var s status.BackendInventory
			err := ls.failureOf(b)
			if err == nil {
				s, err = inventoryEntry(l, b, subject, minSize)
			}
			if err != nil {
				s.Failure = err.Error()
			}
			s.Place, s.IndexDevice, s.Space = ls.cfg.Place, b.IndexDevice(), b.spaceID(s.Disk.ID)
			mu.Lock()
			defer mu.Unlock()
			all[id] = s
		})
	}
	polling.Wait()
	return all
}

// inventoryEntry describes a working backend.
func inventoryEntry(l *layout.Snapshot, b servedBackend, subject string, minSize uint32) (status.BackendInventory, error) {
	s := status.BackendInventory{Disk: b.DiskSpace(), ReadOnly: b.stats().ReadOnly, Stored: map[uint32]uint64{}, Content: map[uint32]status.Content{}}
	forms, err := b.Forms().Usage()
	if err != nil {
		return s, err
	}
	var ofSubject record.Usage
	var formsOfSubject store.FormUsage
	isInSubject := func(bucket string) bool {
		return subject != "" && !rights.IsReserved(bucket) && l.WouldMoveWith(bucket, subject)
	}
	var ofAll uint64
	err = b.Usages("", func(bucket string, u record.Usage) bool {
		f, bytes := forms[bucket], groupcheck.StoredBytes(u)
		s.Stored[l.SetOf(bucket)] += uint64(max(0, int64(bytes)-f.ShardSize-f.MissingSize-f.UnwrittenSize) + max(0, f.ShardBytes))
		s.Content[l.SetOf(bucket)] = s.Content[l.SetOf(bucket)].Plus(userContent(l, bucket, u))
		ofAll += bytes
		if l.WouldMoveWith(bucket, subject) {
			s.Bytes += bytes
		}
		if isInSubject(bucket) {
			ofSubject, formsOfSubject = ofSubject.Plus(u), formsOfSubject.Plus(f)
		} else if lb := l.Backend(b.ID()); lb != nil {
			s.Growth += groupcheck.RemainingGrowth(l.SchemeOf(bucket), lb.Group, f.ShardSize+f.MissingSize+f.UnwrittenSize, f.ShardBytes)
		}
		return true
	})
	if err != nil {
		return s, err
	}
	if f := formsOfSubject; l.SchemeOf(subject) != nil {
		s.Coded = min(s.Bytes, uint64(max(0, f.ShardSize+f.MissingSize+f.UnwrittenSize)))
		s.Forms, s.ShardBytes = uint64(max(0, f.Shards+f.Missing+f.Unwritten)), uint64(max(0, f.ShardBytes))
		// The backend does not count its history by bucket, so the buckets that would move get a share of the history
		// in proportion to their size.
		kept := max(0, float64(b.stats().GarbageBytes)-float64(b.ReclaimableBytes()))
		s.History = uint64(kept * float64(s.Bytes) / float64(max(1, ofAll)))
	}
	s.Codable, err = codableBytes(b.Backend, isInSubject, minSize, ofSubject)
	return s, err
}

// userContent returns the part of a bucket's counters that users have stored.
func userContent(l *layout.Snapshot, bucket string, u record.Usage) status.Content {
	switch {
	case rights.IsReserved(bucket):
		return status.Content{}
	case l.Buckets[bucket].FileSystem:
		return status.Content{FileSystemBytes: u.Bytes}
	}
	return status.Content{Objects: u.Objects, Bytes: u.Bytes}
}

// A sample of a bucket's record sizes ends at the first of these limits. The time is far below the timeout of an inventory request.
const (
	sampleRecords = 16384
	sampleTime    = time.Second
)

// codableBytes estimates how much of some buckets erasure coding would split into shards.
func codableBytes(b *store.Backend, isWanted func(bucket string) bool, minSize uint32, u record.Usage) (uint64, error) {
	if u.InlineBytes() <= int64(minSize) { // Only the chunks can be codable.
		return groupcheck.CodableBytes(u, 0, 0), nil
	}
	began := time.Now()
	sample, err := b.Forms().SampleSizes(isWanted, minSize, func(s *store.SizeSample) bool {
		return s.Records >= sampleRecords || s.Bytes >= uint64(u.StoredInlineBytes()) || time.Since(began) > sampleTime
	})
	return groupcheck.CodableBytes(u, sample.Bytes, sample.Codable), err
}

// failureOf returns the reason why the records of an open backend cannot be used, or nil.
func (ls *layoutService) failureOf(b servedBackend) error {
	return cmp.Or(b.disk.Refusal(), b.LogDamage(), ls.backends.lost(b.ID()), ls.guard.divergence())
}
