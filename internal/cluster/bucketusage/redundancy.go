package bucketusage

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Redundancy describes the cost and the safety of one bucket.
type Redundancy struct {
	ContentBytes  int64 // ContentBytes is the size of one full copy of the bucket, before compression.
	SavedBytes    int64 // SavedBytes is the part of ContentBytes that compression saves.
	DiskBytes     int64 // DiskBytes is the size of all copies and shards.
	WaitingBytes  int64 // WaitingBytes is the content that the slowest group has yet to convert, after compression.
	MissingShards int64 // MissingShards counts the shards that working backends have to rebuild.
	LostRecords   int64 // LostRecords counts the records that cannot be decoded, in the group that has the most.
	Unavailable   int   // Unavailable counts the bucket's backends that are down or out of quorum.
	Scanning      bool  // Scanning reports that WaitingBytes and LostRecords are incomplete.
	// Tolerance includes the default groups; see [layout.Buckets.StatedTolerance]. ObjectTolerance does not.
	Tolerance, ObjectTolerance layout.Tolerance
}

// Inventory holds the counters of all backends that responded. It is not safe for concurrent use.
type Inventory struct {
	layout   *layout.Snapshot
	backends map[foci.BackendID]*counters
	defaults layout.Tolerance // defaults is the tolerance of the default groups.
	places   layout.Places
	disks    map[foci.BackendID]uint64 // disks is [layout.Health.Disks].
	err      error                     // err is the most useful error of a backend.

	// shares and tolerances cache results that need a walk around the ring, and that are equal for most buckets.
	shares     map[foci.Group][]ownerShare
	tolerances map[string]layout.Tolerance
}

// ownerShare is the fraction of a group's ring that one backend owns.
type ownerShare struct {
	backend foci.BackendID
	share   float64
}

// TakeInventory asks every backend for its counters, including those of shards. Unlike [Collect], it waits for all
// backends. It calls the hardware function while the requests are in flight.
func TakeInventory(ctx context.Context, q Request, hardware func() (layout.Places, map[foci.BackendID][]uint64)) *Inventory {
	responses := make(chan response, len(q.Layout.Backends))
	for i := range q.Layout.Backends {
		go func() { responses <- q.ask(ctx, &q.Layout.Backends[i], true) }()
	}
	places, known := hardware()
	devices := map[foci.BackendID][]uint64{}
	maps.Copy(devices, known)
	inv := &Inventory{layout: q.Layout, backends: map[foci.BackendID]*counters{}, places: places}
	inv.shares, inv.tolerances = map[foci.Group][]ownerShare{}, map[string]layout.Tolerance{}
	for range q.Layout.Backends {
		if a := <-responses; a.err != nil {
			inv.err = moreUseful(inv.err, a.err)
		} else {
			inv.backends[a.backend.ID] = &a.counters
			devices[a.backend.ID] = append(devices[a.backend.ID], a.disk.ID)
		}
	}
	inv.disks = layout.JoinDisks(devices)
	inv.defaults = inv.defaultTolerance()
	return inv
}

// Err returns the error of a backend that failed, or nil. It prefers StaleLayout and Denied.
func (inv *Inventory) Err() error { return inv.err }

// Names returns the sorted names of the buckets for which some backend has reported counters.
func (inv *Inventory) Names() (names []string) {
	for _, c := range inv.backends {
		names = slices.AppendSeq(names, maps.Keys(c.buckets))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// fullCopyBytes returns the size of a backend's records after compression, as if all were full copies. Both counters are
// lower bounds, so fullCopyBytes returns the larger counter.
func fullCopyBytes(u *wire.BucketUsage) int64 { return max(u.Usage.StoredBytes(), u.Forms.CodedSize) }

// storedBytes returns the size of a backend's full copies and shards.
func storedBytes(u *wire.BucketUsage) int64 {
	return fullCopyBytes(u) - u.Forms.CodedSize + u.Forms.ShardBytes
}

// groupTotal is the sum over the backends of one group that responded.
type groupTotal struct {
	content, saved, stored, waiting, lost int64
	covered                               float64 // covered is the fraction of the ring that the sum covers.
}

// add adds the counters of a backend that owns the given fraction of the ring.
func (t *groupTotal) add(u *wire.BucketUsage, share float64) {
	t.content += fullCopyBytes(u) + u.Usage.SavedBytes()
	t.saved += u.Usage.SavedBytes()
	t.stored += storedBytes(u)
	t.waiting += u.Forms.WaitingBytes
	t.lost += u.Forms.Lost
	t.covered += share
}

// extrapolate scales one of the sums to the whole ring.
func (t *groupTotal) extrapolate(sum int64) int64 { return int64(float64(sum)/t.covered + 0.5) }

// Of returns the redundancy of a requested bucket. The bytes of unavailable backends are extrapolated from the other
// backends. Of fails with Denied, or with NoQuorum if no backend of the bucket has responded.
func (inv *Inventory) Of(bucket string) (r Redundancy, err error) {
	l := inv.layout
	health := layout.Health{Failed: map[foci.BackendID]bool{}, Disks: inv.disks, Places: inv.places}
	var incomplete []foci.BackendID
	for id, c := range inv.backends {
		u := c.buckets[bucket]
		r.DiskBytes += storedBytes(&u)
		if u.Forms.Missing > 0 || c.damaged {
			incomplete = append(incomplete, id)
		}
	}
	var stored, covered, uncovered float64
	for _, g := range l.GroupsOf(bucket) {
		var t groupTotal
		for _, owner := range inv.sharesOf(g) {
			c := inv.backends[owner.backend]
			if c == nil {
				health.Failed[owner.backend], uncovered = true, uncovered+owner.share
				continue
			}
			u := c.buckets[bucket]
			t.add(&u, owner.share)
			r.MissingShards, r.Scanning = r.MissingShards+u.Forms.Missing, r.Scanning || u.Forms.Scanning
		}
		if t.covered >= minCovered {
			if content := t.extrapolate(t.content); content > r.ContentBytes {
				r.ContentBytes, r.SavedBytes = content, t.extrapolate(t.saved)
			}
			r.WaitingBytes, r.LostRecords = max(r.WaitingBytes, t.waiting), max(r.LostRecords, t.lost)
			stored, covered = stored+float64(t.stored), covered+t.covered
		}
	}
	if covered == 0 {
		return Redundancy{}, noCounters(inv.err)
	}
	r.DiskBytes += int64(stored/covered*uncovered + 0.5)
	r.Unavailable, r.ObjectTolerance = len(health.Failed), inv.toleranceOf(bucket, health, incomplete)
	if s := l.SchemeOf(bucket); s != nil && s.State == erasure.Growing { // No group shrinks its copies in this state.
		r.WaitingBytes = r.ContentBytes - r.SavedBytes
	}
	if r.LostRecords > 0 {
		r.ObjectTolerance = r.ObjectTolerance.Min(layout.UniformTolerance(-1))
	}
	r.Tolerance = l.StatedTolerance(bucket, r.ObjectTolerance, inv.defaults)
	return r, nil
}

// sharesOf returns the backends that own a part of a group's ring.
func (inv *Inventory) sharesOf(g foci.Group) []ownerShare {
	if inv.shares[g] == nil {
		for owner, share := range inv.layout.Ring.Shares(g) {
			if !inv.layout.IsUnused(inv.layout.Backend(owner.Backend)) {
				inv.shares[g] = append(inv.shares[g], ownerShare{owner.Backend, share})
			}
		}
	}
	return inv.shares[g]
}

// toleranceOf calls [layout.Snapshot.BucketTolerance]. The result is cached for all buckets on the same groups, so the
// health argument must depend only on those groups.
func (inv *Inventory) toleranceOf(bucket string, health layout.Health, incomplete []foci.BackendID) layout.Tolerance {
	l := inv.layout
	slices.SortFunc(incomplete, func(a, b foci.BackendID) int { return bytes.Compare(a[:], b[:]) })
	key := fmt.Sprintf("%d %d %x", l.GroupsOf(bucket), l.ContentHolders(bucket), incomplete)
	t, isKnown := inv.tolerances[key]
	if !isKnown {
		t = l.BucketTolerance(bucket, health, incomplete)
		inv.tolerances[key] = t
	}
	return t
}

// defaultTolerance returns how many more failures the default groups survive.
func (inv *Inventory) defaultTolerance() layout.Tolerance {
	health := layout.Health{Failed: map[foci.BackendID]bool{}, Disks: inv.disks, Places: inv.places}
	for _, b := range inv.layout.Backends {
		health.Failed[b.ID] = inv.backends[b.ID] == nil
	}
	return inv.layout.Tolerance(inv.layout.GroupsOf(""), health)
}
