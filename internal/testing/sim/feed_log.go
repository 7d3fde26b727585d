package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// segmentLog models the order of a backend's durable records, which only the change feed reads.
type segmentLog struct {
	entries []logEntry
	end     wire.LogPosition
	intact  wire.LogPosition
	newest  map[recordKey]logEntry // newest holds the entry that the index names for each record.
}

// logEntry is a record, or a watermark if record is nil.
type logEntry struct {
	at      wire.LogPosition
	arrival wire.LogPosition // For a watermark, arrival is the arrival position of the destroyed tombstone.
	record  *record.Record
}

func (l *segmentLog) add(r *record.Record, arrival wire.LogPosition) {
	if l.end++; l.newest == nil {
		l.newest = map[recordKey]logEntry{}
	}
	e := logEntry{at: l.end - 1, arrival: arrival, record: r}
	if l.entries = append(l.entries, e); r != nil {
		l.newest[recordKey{r.ID, r.Version}] = e
	}
}

func (l *segmentLog) copied() segmentLog {
	return segmentLog{entries: slices.Clone(l.entries), end: l.end, intact: l.end, newest: maps.Clone(l.newest)}
}

// noteDestroyed logs the watermark that precedes the destruction of an object.
func (s *store) noteDestroyed(id foci.ID) {
	var latest wire.LogPosition
	for _, r := range s.log(id).From(foci.Version{}) {
		latest = max(latest, s.order.newest[recordKey{id, r.Version}].arrival)
	}
	s.order.add(nil, latest)
}

// compactLog removes a random part of the log, and copies the part's needed records to the end. It drops some unversioned
// history from the log, although the history remains readable for the other checks.
func (n *node) compactLog() {
	l := &n.disk.order
	from := n.Rand.IntN(len(l.entries) + 1)
	to := from + n.Rand.IntN(len(l.entries)-from+1)
	part := slices.Clone(l.entries[from:to])
	l.entries = slices.Delete(l.entries, from, to)
	for _, e := range part {
		if l.intact = max(l.intact, e.at+1); e.record == nil {
			l.add(nil, e.arrival)
			continue
		}
		r, key := e.record, recordKey{e.record.ID, e.record.Version}
		switch {
		case l.newest[key].at != e.at:
		case !n.disk.holds(r), !r.Op.IsReplicatedHistory() && r.Version.Less(n.disk.log(r.ID).ReplicaState().Base) && n.Chance(0.5):
			delete(l.newest, key)
			n.following.compacted[key] = true
		default:
			l.add(r, e.arrival)
			n.Feed.Recopied++
		}
	}
}

// refusesBackend returns the reason why the node cannot serve a request for its whole backend, or nil.
func (n *node) refusesBackend(t *wire.Target, mayBeMerging bool) error {
	l := n.layouts[n.epoch]
	switch {
	case t.Epoch > n.epoch:
		return n.fetchNewerLayout(t.Epoch)
	case n.directoryLost():
		return foci.Errorf(foci.NotReady, "the node has lost its data directory")
	case t.Epoch < l.lastSwitch():
		return n.stale(n.epoch)
	case !slices.Contains(l.set, t.Group) || n.Now < n.readyAt:
		return foci.Errorf(foci.NotReady, "the node does not serve the bucket")
	case (l.isMerging(n.at, 0) || l.isMerging(n.at, 1)) && !mayBeMerging, n.Chance(n.busyRate):
		return &foci.Error{Kind: foci.Busy, Msg: "the node is still receiving a token range", RetryAfter: n.UpTo(50 * time.Millisecond)}
	}
	return nil
}

func (l *layout) lastSwitch() foci.Epoch { return max(l.changedAt[0][0], l.changedAt[1][0]) }

func (n *node) birth() foci.Birth { return foci.Birth{byte(n.generation), 1} }

// serveFeed serves the requests of the change feed, and reports whether m is such a request.
func (n *node) serveFeed(m wire.Aimed, reply func(quorum.Answer)) bool {
	changes, isChanges := m.(*wire.Changes)
	locate, isLocate := m.(*wire.Locate)
	if !isChanges && !isLocate {
		return false
	}
	switch err := n.refusesBackend(m.Aim(), n.mutant == MergingDrained); {
	case err != nil:
		reply(quorum.Answer{Err: err})
	case isChanges:
		reply(quorum.Answer{Msg: n.changes(changes)})
	default:
		reply(quorum.Answer{Msg: n.locate(locate)})
	}
	return true
}

func (n *node) changes(m *wire.Changes) *wire.ChangesReply {
	l := &n.disk.order
	page, next, room := feed.NewPage(m.From, feed.Log{Birth: n.birth(), End: l.end, Intact: l.intact}), l.end, n.following.pageSize
	for _, e := range l.entries {
		if e.at < page.From() {
			continue
		}
		if room--; room < 0 {
			next = e.at
			break
		}
		if e.record == nil {
			page.Destroyed(e.arrival)
		} else if e.arrival == e.at || page.WantsCopy(e.arrival) {
			page.Add(e.record, n.keptBy(e.record))
		}
	}
	reply := page.Reply(next)
	for tokenRange := range ranges {
		if n.layouts[n.epoch].owners[tokenRange][m.Group] == n.at {
			reply.Watermarks += feed.WatermarkSum(boundsOf(tokenRange), n.disk.watermark[tokenRange].Version)
		}
	}
	return reply
}

// keptBy returns the record that a Keep fact names, or nil.
func (n *node) keptBy(r *record.Record) *record.Record {
	if r.Op != record.OpKeep {
		return nil
	}
	k, _ := record.KeepOf(r.Meta)
	if kept, ok := n.disk.log(r.ID).Get(k.At); ok {
		return &kept
	}
	return nil
}

func (n *node) locate(m *wire.Locate) *wire.Located {
	reply, o := &wire.Located{}, locatedObject{disk: n.disk}
	if m.Settled.Birth == n.birth() {
		o.settled = m.Settled.Base
	}
	for i := range m.Records {
		o.id = objectID(m.Records[i].Key)
		o.Set = n.disk.versionSet(o.id)
		p, _ := feed.Locate(&m.Records[i], &o) // The model cannot fail.
		reply.Records = append(reply.Records, p)
	}
	return reply
}

// locatedObject implements [feed.Replica].
type locatedObject struct {
	*versionset.Set
	disk    *store
	id      foci.ID
	settled wire.LogPosition
}

func (o *locatedObject) State() record.ReplicaState { return o.disk.replicaState(o.id) }

func (o *locatedObject) Presence(v foci.Version) (wire.Presence, error) {
	e, logged := o.disk.order.newest[recordKey{o.id, v}]
	switch {
	case !logged || !o.disk.holds(e.record):
		return wire.Absent, nil
	case e.arrival < o.settled:
		return wire.Settled, nil
	}
	return wire.Present, nil
}

// feedLayout implements [feed.Layout]. A node counts as a separate backend in each group.
type feedLayout struct {
	*cluster
	epoch foci.Epoch
}

func (f feedLayout) Backends(g foci.Group) (all []feed.Backend) {
	l := f.layouts[f.epoch]
	for _, n := range f.nodes {
		owns := l.owners[0][g] == n.at || l.owners[1][g] == n.at
		if owns || slices.ContainsFunc(l.moves, func(m move) bool { return m.group == g && (m.to == n.at || m.from == n.at) }) {
			all = append(all, feed.Backend{ID: foci.BackendID(n.id()), Owns: owns})
		}
	}
	return all
}

func (f feedLayout) Owner(g foci.Group, c *wire.Changed) foci.BackendID {
	return foci.BackendID(idOf(f.layouts[f.epoch].owners[rangeOf(objectID(c.Key))][g]))
}

func (f feedLayout) Owned(g foci.Group, b foci.BackendID) (all []wire.TokenRange) {
	for tokenRange, owners := range f.layouts[f.epoch].owners {
		if foci.BackendID(idOf(owners[g])) == b {
			all = append(all, boundsOf(tokenRange))
		}
	}
	return all
}

func (f feedLayout) Covers(groups []foci.Group, need int, counts func(foci.Group, foci.BackendID) bool) bool {
	for _, owners := range f.layouts[f.epoch].owners {
		isMissing := func(g foci.Group) bool { return !counts(g, foci.BackendID(idOf(owners[g]))) }
		if len(slices.DeleteFunc(slices.Clone(groups), isMissing)) < need {
			return false
		}
	}
	return true
}

func (f feedLayout) Switched(e foci.Epoch) bool {
	return e > f.epoch || e < f.layouts[f.epoch].lastSwitch()
}

func (f feedLayout) SwitchedTwice(e foci.Epoch) bool {
	last := f.layouts[f.epoch].lastSwitch()
	return last > max(e, 1) && f.layouts[last-1].lastSwitch() > e
}
