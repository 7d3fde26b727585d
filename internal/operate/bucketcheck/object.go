package bucketcheck

import (
	"context"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// chunkWindow is the number of chunks of one manifest record that are inspected at a time.
	chunkWindow = 8
	// deleted is the spare count of a record that has been replaced or freed. It is the lowest int, so the minimum over
	// several records equals this constant if any of the records was deleted.
	deleted = math.MinInt
)

// object checks the versions of one key. Its methods return the spare count of some records: the number of further groups that may fail
// before one of the records cannot be decoded.
type object struct {
	*replicas
	name   foci.Name
	id     foci.ID
	groups []foci.Group
	// responded is the lowest number of groups that have responded about the key's own records.
	responded int
	current   versioning.Current // current has the state and, for a versioned object, the ID and the header.

	mu      sync.Mutex
	lacking int // lacking is Result.Lacking for the version that is being checked. It is guarded by mu.
}

// checkKey calls emit for the current content of a key, and then for its noncurrent versions.
func (r *replicas) checkKey(ctx context.Context, k *listedKey, emit func(Result) error) error {
	o := &object{replicas: r, name: k.name, id: foci.ObjectID(k.name), groups: r.peer.Layout().GroupsOf(r.bucket)}
	o.responded = len(o.groups)
	slices.SortFunc(k.states, func(a, b groupState) int {
		if a.Base != b.Base {
			return b.Base.Compare(a.Base)
		}
		return b.Newest.Compare(a.Newest)
	})
	state := &k.states[0].ReplicaState
	o.current.State = *state
	if !state.Exists() && !state.BaseOp.IsVersioned() {
		return nil
	}
	spare, err := o.checkCurrent(ctx, k.states)
	if err == nil && state.Exists() && spare != deleted {
		err = emit(o.result(versionID(&o.current.Version), true, state.Size, spare))
	}
	if err != nil || !state.BaseOp.IsVersioned() {
		return err
	}
	return o.checkNoncurrent(ctx, emit)
}

func versionID(v *versioning.Version) client.VersionID {
	switch {
	case v.ID.IsZero():
		return ""
	case v.Header.Null:
		return client.NullVersion
	}
	return client.VersionID(v.ID.String())
}

func (o *object) result(id client.VersionID, latest bool, size uint64, spare int) Result {
	res := Result{Key: o.name.Key, Version: id, Latest: latest, Size: size, Lacking: o.lacking}
	res.State, res.Spare = classify(spare, o.responded, len(o.groups), o.peer.Layout().PlacementsOf(o.bucket))
	return res
}

// classify returns the state and the spare count of a version, given the spare count of its content and the number of
// groups that responded for its key.
func classify(content, responded, groups int, placements []layout.Placement) (State, int) {
	quorum := foci.Quorum.Need(groups)
	normal := groups - quorum
	for _, p := range placements {
		normal = min(normal, len(p.Groups)-p.Needed())
	}
	switch spare := min(content, responded-quorum); {
	case content < 0:
		return Unreadable, spare
	case spare < 0:
		return NoQuorum, spare
	case spare < normal:
		return Reduced, spare
	default:
		return Healthy, spare
	}
}

// checkCurrent checks each distinct log that begins with the newest base, because replicas may have different appends.
// The states are sorted, newest first.
func (o *object) checkCurrent(ctx context.Context, states []groupState) (int, error) {
	spare, checked := len(o.groups), []record.ReplicaState(nil)
	for i := range states {
		s := &states[i]
		if s.Base != states[0].Base || slices.ContainsFunc(checked, func(c record.ReplicaState) bool { return c.Same(&s.ReplicaState) }) {
			continue
		}
		ofLog, listed, err := o.checkLog(ctx, s)
		if err != nil {
			return 0, err
		}
		if listed {
			spare, checked = min(spare, ofLog), append(checked, s.ReplicaState)
		}
	}
	if len(checked) == 0 { // No replica can read the log.
		return -1, nil
	}
	return spare, nil
}

// checkLog checks the records of one replica, from its base onward. It reports whether the replica has listed all of them.
func (o *object) checkLog(ctx context.Context, s *groupState) (spare int, listed bool, err error) {
	spare = len(o.groups)
	for from := s.Base; ; {
		m, _, err := o.callOwner(ctx, s.group, &wire.Fetch{ID: o.id, From: from, To: s.Newest, Scope: wire.ObjectScope(o.name), Mode: wire.FetchStored})
		reply, ok := m.(*wire.FetchReply)
		if !ok {
			return 0, false, err
		}
		for i := range reply.Entries {
			e := &reply.Entries[i]
			if e.Version == s.Base && e.Op.IsVersioned() {
				if o.current.Header, err = record.VersionHeaderOf(e.Meta); err != nil {
					return 0, false, err
				}
				o.current.ID = o.current.Header.ID
			}
			if e.Op.IsAnnotation() || e.Op.IsTombstone() {
				continue
			}
			ofRecord, err := o.checkRecord(ctx, &e.Entry, true)
			if spare = min(spare, ofRecord); err != nil {
				return 0, false, err
			}
		}
		if len(reply.Entries) == 0 { // Compaction has dropped the records, so they had been replaced.
			return deleted, true, nil
		}
		last := reply.Entries[len(reply.Entries)-1].Version
		if !reply.More || !last.Less(s.Newest) || last.Less(from) {
			return spare, true, nil
		}
		from = last.Next()
	}
}

// checkNoncurrent merges the version sets of the replicas that respond, and checks each version that has content.
func (o *object) checkNoncurrent(ctx context.Context, emit func(Result) error) error {
	for r := (versioning.Range{Limit: pageKeys}); ; {
		replies, err := askGroups[*wire.VersionSetReply](ctx, o.replicas, o.groups, func() wire.Aimed {
			return &wire.VersionSet{ID: o.id, Before: r.Before, Limit: pageKeys, Scope: wire.ObjectScope(o.name)}
		})
		if err != nil {
			return err
		}
		page, err := versioning.Merge(slices.DeleteFunc(replies, func(m *wire.VersionSetReply) bool { return m == nil }), r)
		if err != nil {
			return err
		}
		for i := range page.Versions {
			v := &page.Versions[i]
			if !o.current.IsNoncurrent(v) || v.Entry.Op.IsTombstone() {
				continue
			}
			o.lacking = 0
			spare, err := o.checkRecord(ctx, &v.Entry, false)
			if err == nil && spare != deleted {
				err = emit(o.result(versionID(v), false, v.Entry.Size, spare))
			}
			if err != nil {
				return err
			}
		}
		if r.Before = page.Next; r.Before.IsZero() {
			return nil
		}
	}
}

// checkRecord checks one record of the key and, if it is a manifest record, its chunks.
func (o *object) checkRecord(ctx context.Context, e *record.Entry, current bool) (int, error) {
	c, err := o.census(ctx, o.id, e.Version, wire.ObjectScope(o.name))
	if err != nil {
		return 0, err
	}
	o.responded = min(o.responded, len(c.Reports))
	switch {
	case current && c.Spare() < 0 && isReplaced(c):
		return deleted, nil
	case !e.Manifest || c.Spare() < 0:
		return c.Spare(), nil
	}
	for i := range c.Reports {
		if !c.Reports[i].HasFull() {
			continue
		}
		q := &wire.Fetch{ID: o.id, From: e.Version, To: e.Version, MaxBytes: e.Length, Scope: wire.ObjectScope(o.name), Mode: wire.FetchStored}
		m, body, err := o.callOwner(ctx, c.Reports[i].Group, q)
		if err != nil {
			return 0, err
		}
		if reply, ok := m.(*wire.FetchReply); ok && len(reply.Entries) == 1 && reply.Entries[0].Matches(reply.Entries[0].Meta, body) {
			spare, err := o.checkChunks(ctx, body)
			return min(spare, c.Spare()), err
		}
	}
	return -1, nil
}

// checkChunks checks the chunks that a manifest record lists.
func (o *object) checkChunks(ctx context.Context, payload []byte) (int, error) {
	manifests, err := record.DecodeManifestList(payload)
	if err != nil {
		return 0, err
	}
	workers, ctx := errgroup.WithContext(ctx)
	spares := slices.Repeat([]int{len(o.groups)}, min(chunkWindow, manifests.Chunks()))
	for w := range spares {
		workers.Go(func() error {
			n := 0
			for _, m := range manifests {
				for i := range uint32(m.Chunks()) {
					if n++; n%len(spares) != w {
						continue
					}
					c, err := o.census(ctx, foci.ChunkID(o.bucket, m.Upload, i), m.Version, wire.ChunkScope(o.bucket, m.Upload, i))
					if err != nil {
						return err
					}
					if spares[w] = min(spares[w], c.Spare()); isReplaced(c) { // The version has been deleted during the check.
						spares[w] = deleted
					}
				}
			}
			return nil
		})
	}
	err = workers.Wait()
	return slices.Min(spares), err
}

func isReplaced(c *erasure.Census) bool {
	return slices.ContainsFunc(c.Reports, func(r erasure.Report) bool { return r.Replaced })
}

// census asks the groups in which form they hold a record. Unlike coded.Census, it waits for slow backends and
// remembers failed ones.
func (o *object) census(ctx context.Context, id foci.ID, v foci.Version, scope wire.Scope) (*erasure.Census, error) {
	var earlier []erasure.Report
	for {
		replies, err := askGroups[*wire.Inspected](ctx, o.replicas, o.groups, func() wire.Aimed { return &wire.Inspect{ID: id, Version: v, Scope: scope} })
		c := &erasure.Census{Groups: o.groups, Scheme: o.peer.Layout().SchemeOf(o.bucket)}
		for i, reply := range replies {
			if reply != nil {
				c.Reports = append(c.Reports, erasure.Report{Group: o.groups[i], Inspected: *reply})
			}
		}
		// While the bucket changes its code, the reports may be from different steps of the record's conversion, so ask
		// until two rounds agree.
		if err != nil || !c.Scheme.IsRecoding() || slices.Equal(earlier, c.Reports) {
			o.noteLacking(c)
			return c, err
		}
		earlier = c.Reports
	}
}

// noteLacking counts the groups that have neither a copy nor a shard of a record.
func (o *object) noteLacking(c *erasure.Census) {
	lacking := len(o.groups)
	for i := range c.Reports {
		if r := &c.Reports[i]; r.HasFull() || r.HasShard() || r.Held && c.Scheme.ExpectsStub(r.Group, r.Shard) {
			lacking--
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lacking = max(o.lacking, lacking)
}
