package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// Lists is added to a seed below [Swaps] for a run in which clients put, remove and list keys. It can be combined
// with [Regroups] or [Refills].
const Lists = 2 * Heals

// The mutants of listings. Package mutant describes them.
const (
	RangeWithoutQuorum = Mutant(mutant.RangeWithoutQuorum)
	OmissionByQuorum   = Mutant(mutant.OmissionByQuorum)
	MinorityListed     = Mutant(mutant.MinorityListed)
)

// ListMutants lists the mutants of listings.
var ListMutants = []Mutant{RangeWithoutQuorum, OmissionByQuorum, MinorityListed}

// ListCounts records how often each event of a listing occurred.
type ListCounts struct {
	Listings, Unlistable int // listings that succeeded; listings that failed
	Omissions, Partials  int // responses without tombstones; responses of merging backends
	Refetched, Disputed  int // pages that needed another attempt; keys that needed a read
	HalfRemoved          int // keys for which, when a listing began, one owner had a tombstone, one an older put, and one no record
}

// listed is the workload of the runs with listings. Its keys are sorted. It has no gets, which would repair the replicas.
var listed = func() workload {
	w := workload{lists: true, keys: []string{"a", "b", "c", "d", "e/1", "e/2", "e/3", "f", "g/1", "h"}, actions: map[string][]check.Action{}}
	for _, key := range w.keys {
		w.actions[key] = []check.Action{check.Put, check.Remove}
	}
	return w
}()

// missesWrite reports whether the node refuses a write, so that the replicas of the first two keys diverge. Group 2 misses
// the puts of those keys, and only group 1 receives the removes. Only a repair can spread such a remove.
func (n *node) missesWrite(m *wire.Store) bool {
	if !n.lists || n.faultsEnded || len(n.layouts[n.epoch].set) < 3 || !slices.Contains(n.keys[:2], m.Record.Name.Key) {
		return false
	}
	if m.Record.Op.IsTombstone() {
		return m.Group != 1 && !m.Repair
	}
	return m.Group == 2 && (!m.Repair || n.Chance(0.7))
}

// serveList serves a list request, and reports whether m is such a request.
func (n *node) serveList(m wire.Aimed, reply func(quorum.Answer)) bool {
	q, ok := m.(*wire.List)
	if ok {
		reply(n.list(q))
	}
	return ok
}

// list returns a page of keys, including those that a move has left behind. Node 2 uses neither
// of the optional modes.
func (n *node) list(q *wire.List) quorum.Answer {
	mode := q.Mode
	if n.at == 2 {
		mode &^= wire.ListMayOmit | wire.ListPartial
	}
	if err := n.refusesBackend(&q.Target, mode&wire.ListPartial != 0); err != nil {
		return quorum.Answer{Err: err}
	}
	if mode&wire.ListPartial != 0 {
		n.List.Partials++
	}
	m, rows := &wire.ListReply{Epoch: q.Epoch}, 3*n.pageSize
	var skippedPrefix, skippedKey string
	for _, key := range n.keys {
		state := n.disk.replicaState(objectID(key))
		prefix, grouped := listing.CommonPrefix(key, q.Prefix, q.Delimiter)
		if state.Count == 0 || key <= q.After || !strings.HasPrefix(key, q.Prefix) || grouped && prefix == skippedPrefix {
			continue
		}
		if rows == 0 || len(m.Keys) == int(q.Limit) {
			m.More, m.Until = true, skippedKey
			break
		}
		rows--
		if !state.Exists() && (grouped || mode&wire.ListMayOmit != 0) {
			skippedKey, m.Omitted = key, m.Omitted || !grouped
			continue
		}
		skippedKey, skippedPrefix = "", prefix
		m.Keys = append(m.Keys, wire.Listed{Key: key, ReplicaState: state, Skips: grouped})
	}
	if m.Omitted {
		n.List.Omissions++
	}
	return quorum.Answer{Msg: m}
}

// listQuorum returns the quorum rule of the layout. A node has a separate backend in each group.
func (l *layout) listQuorum(groups []foci.Group) *ring.Quorum {
	q := &ring.Quorum{Groups: groups, Need: foci.Quorum.Need(len(groups)), Merging: map[foci.BackendID][]ring.TokenRange{}}
	var all []ring.Backend
	for _, g := range groups {
		for tokenRange := range ranges {
			at := l.owners[tokenRange][g]
			id := foci.BackendID{idOf(at)[0], byte(g)}
			if len(all) == 0 || all[len(all)-1].ID != id {
				all = append(all, ring.Backend{ID: id, Node: idOf(at), Group: g, Weight: 1, Points: []uint64{boundsOf(tokenRange).First}})
			}
			if l.isMerging(at, tokenRange) {
				q.Merging[id] = append(q.Merging[id], boundsOf(tokenRange))
			}
		}
	}
	var err error
	if q.Ring, err = ring.New(all); err != nil {
		panic(err)
	}
	return q
}

// lister runs one listing of the whole bucket.
type lister struct {
	*client
	walk      *listing.Walk
	delimiter string
	began     time.Duration
	items     map[string]record.ReplicaState
	done      func(error)
}

func (c *client) listKeys(done func(error)) {
	l := &lister{client: c, delimiter: []string{"", "/"}[c.Rand.IntN(2)], began: c.Now, items: map[string]record.ReplicaState{}, done: done}
	l.walk = listing.New(listing.Options{Bucket: bucket, Delimiter: l.delimiter})
	for _, key := range c.keys {
		if s := c.inSyncStates(key); len(s) == 3 && s[0].BaseOp.IsTombstone() && s[1].Count == 0 && s[2].Exists() && s[2].Base.Less(s[0].Base) {
			c.List.HalfRemoved++
		}
	}
	l.step(nil)
}

// step continues the listing, unless the previous step has failed.
func (l *lister) step(err error) {
	if err != nil {
		l.List.Unlistable++
		l.done(err)
		return
	}
	switch s := l.walk.Next(); {
	case s.Ask != nil:
		s.Ask.Limit = uint32(4 * l.pageSize)
		l.fetch(s.Ask)
	case len(s.Read) > 0:
		l.List.Disputed++
		cfg := l.config(foci.Quorum)
		l.resolve(s.Read[0], &cfg, func(found quorum.Found, err error) {
			l.walk.Found(s.Read[0], found.ReplicaState)
			l.step(err)
		})
	case s.Done:
		l.List.Listings++
		l.checkItems()
		l.done(nil)
	default:
		for _, it := range s.Items {
			l.items[it.Key] = it.ReplicaState
		}
		l.step(nil)
	}
}

func (l *lister) fetch(q *wire.List) {
	cfg := l.config(foci.Quorum)
	isDown := func(id foci.NodeID) bool { return !l.nodes[nodeOf(id)].up && l.Chance(0.5) }
	f := l.walk.Fetch(*q, cfg, l.layouts[cfg.Plan.Epoch].listQuorum(cfg.Plan.Groups), isDown)
	l.run(f, cfg.Deadline, func() {
		again, err := f.Result()
		if !again {
			l.step(err)
			return
		}
		l.List.Refetched++
		l.fetch(q)
	})
}

// inSyncStates returns a key's state on the owners that could take part in a quorum, in group order.
func (c *cluster) inSyncStates(key string) (states []record.ReplicaState) {
	id := objectID(key)
	for _, n := range c.owners(rangeOf(id)) {
		if !n.directoryLost() && !c.layouts[c.epoch].isMerging(n.at, rangeOf(id)) {
			states = append(states, n.disk.replicaState(id))
		}
	}
	return states
}

// writesOf returns the newest write of a key that was acknowledged before the listing began. It also returns the action
// of that write, and the actions of the writes that may have replaced it.
func (l *lister) writesOf(key string) (acked check.Op, possible map[check.Action]bool) {
	acked.Action = check.Remove
	for _, o := range l.history {
		if o.Key == key && o.Action != check.Get && o.Outcome == check.Acknowledged && o.Return < int64(l.began) && acked.Version.Less(o.Version) {
			acked = o
		}
	}
	possible = map[check.Action]bool{acked.Action: true}
	for _, o := range l.history {
		if o.Key == key && o.Outcome != check.Failed && (o.Version.IsZero() || acked.Version.Less(o.Version)) {
			possible[o.Action] = true
		}
	}
	return acked, possible
}

// checkItems checks that the listing omits no acknowledged key, and shows no removed key.
func (l *lister) checkItems() {
	mayExist := map[string]bool{}
	for _, key := range l.keys {
		item, grouped := listing.CommonPrefix(key, "", l.delimiter)
		if !grouped {
			item = key
		}
		acked, possible := l.writesOf(key)
		mayExist[item] = mayExist[item] || possible[check.Put]
		switch state, shown := l.items[item]; {
		case !shown && !possible[check.Remove]:
			l.fail(key, "omits the key despite %v", &acked)
		case grouped:
		case shown && state.Newest.Less(acked.Version):
			l.fail(key, "shows version %v despite %v", state.Newest, &acked)
		case !shown && acked.Action == check.Put && l.quorumStillReads(&acked):
			l.fail(key, "omits the key, although a quorum has nothing newer than %v", &acked)
		}
	}
	for _, item := range slices.Sorted(maps.Keys(l.items)) {
		if !mayExist[item] {
			l.fail(item, "shows a removed item")
		}
	}
}

// quorumStillReads reports whether a read that began now could return an acknowledged put.
func (c *cluster) quorumStillReads(put *check.Op) bool {
	behind := slices.DeleteFunc(c.inSyncStates(put.Key), func(s record.ReplicaState) bool { return put.Version.Less(s.Newest) })
	return c.destroyedUpTo[objectID(put.Key)].Less(put.Version) && len(behind) > len(c.members())/2
}

func (l *lister) fail(key, format string, args ...any) {
	if l.listErr == nil {
		l.listErr = &check.Broken{Promise: "I", Key: key, What: fmt.Sprintf("the listing from %v to %v ", l.began, l.Now) + fmt.Sprintf(format, args...)}
	}
}

// mustList requires a listing to succeed. Call it after all faults are healed.
func (c *cluster) mustList() error {
	var failure error
	c.clients[0].listKeys(func(err error) { failure = err })
	if err := c.drain(); err != nil || failure == nil {
		return err
	}
	return livenessError("a listing failed after all faults were healed: %v", failure)
}
