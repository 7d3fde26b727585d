package backup

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

var fullRing = ring.TokenRange{First: 0, Last: math.MaxUint64}

// reader reads ids and logs from their owners. It is not safe for concurrent use.
type reader struct {
	*cluster
	rotation int                    // rotates the preferred groups, to spread the load of the readers
	failed   map[foci.BackendID]int // failures per backend; owners that fail less are preferred
	timeout  time.Duration          // timeout of the current attempt

	// switches increases whenever a request may reach other replicas than the request before it.
	switches int
	last     owners
}

func (c *cluster) reader(rotation int) *reader {
	return &reader{cluster: c, rotation: rotation, failed: map[foci.BackendID]int{}, timeout: firstTimeout}
}

// read is like [cluster.retry] but doubles the request timeout with each attempt.
func (r *reader) read(ctx context.Context, describe func() string, f func() error) error {
	return r.retry(ctx, describe, func(attempt int) error {
		r.timeout = min(firstTimeout<<min(attempt, 9), requestTimeout)
		return f()
	})
}

// owners is a set of owners of a token range that together have every acknowledged write.
type owners struct {
	layout     *layout.Snapshot
	tokenRange ring.TokenRange // object ids that these owners store
	all        []ring.Member
	sets       [][]uint32 // for each owner, the sets of groups that it stores; see [layout.Snapshot.SharedSets]
}

// owners chooses owners for one token range. The range starts at the given ID prefix, and ends at the next point of the
// ring where the owners differ.
func (r *reader) owners(first uint64) owners {
	l := r.peer.Layout()
	o := owners{layout: l, tokenRange: l.Ring.Alike(first)}
	for _, g := range r.chooseGroups(l, first) {
		b, _ := l.Ring.OwnerAt(g, first)
		o.all, o.sets = append(o.all, ring.Member{Group: g, Backend: b.Backend}), append(o.sets, l.SharedSets(g, g))
	}
	if l != r.last.layout || !slices.Equal(o.all, r.last.all) {
		r.switches, r.last = r.switches+1, o
	}
	return o
}

// chooseGroups chooses n−q+1 groups from each set of groups that stores buckets, where n is the size of
// the set and q is its quorum. See the package comment.
func (r *reader) chooseGroups(l *layout.Snapshot, prefix uint64) (chosen []foci.Group) {
	order := slices.Collect(l.Ring.Groups())
	place := make(map[foci.Group]int, len(order))
	id, _ := ring.TokenRange{First: prefix, Last: prefix}.IDs()
	for i, g := range order {
		owner, _ := l.Ring.OwnerAt(g, prefix)
		place[g] = r.failed[owner.Backend]*len(order) + (i+r.rotation)%len(order)
		if l.Merging(g, prefix) || !r.peer.Reachable(g, id) {
			place[g] += 1 << 30
		}
	}
	slices.SortFunc(order, func(a, b foci.Group) int { return cmp.Compare(place[a], place[b]) })
	need := func(bucket string) {
		sources := l.SourcesOf(bucket)
		n := rangetransfer.Needed(len(sources))
		// A source that has just left responds to no query, and the other sources are enough.
		set := slices.DeleteFunc(slices.Clone(sources), func(g foci.Group) bool { return !slices.Contains(l.GroupsOf(bucket), g) })
		for _, g := range chosen {
			if slices.Contains(set, g) {
				n--
			}
		}
		for _, g := range order {
			if n > 0 && slices.Contains(set, g) && !slices.Contains(chosen, g) {
				chosen = append(chosen, g)
				n--
			}
		}
	}
	need("")
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) { // The same layout must give the same choice.
		need(name)
	}
	return chosen
}

// observe counts a failed request to a backend, so that later requests prefer other owners.
func (r *reader) observe(b foci.BackendID, err error) {
	if err != nil {
		r.failed[b]++
		r.switches++
	}
}

func (o *owners) target(i int) wire.Target {
	return wire.Target{Epoch: o.layout.Epoch, Group: o.all[i].Group, Backend: o.all[i].Backend}
}

// page holds consecutive IDs of a token range.
type page struct {
	ids        []foci.ID // ascending
	truncated  bool      // the same owners have more ids after lastID
	lastPrefix uint64    // last prefix that the page covers, if truncated is false
	lastID     foci.ID   // last ID that the page covers, if truncated is true
}

// each calls f with ascending pages of all ids in a token range that have an acknowledged
// record. If liveOnly is true, it skips deleted objects.
func (r *reader) each(ctx context.Context, tokenRange ring.TokenRange, liveOnly bool, f func([]foci.ID) error) error {
	var startID foci.ID
	for first := tokenRange.First; ; {
		var p page
		err := r.read(ctx, func() string { return "object list starting at ID " + hex(first) }, func() (err error) {
			p, err = r.page(ctx, ring.TokenRange{First: first, Last: tokenRange.Last}, startID, liveOnly)
			return err
		})
		if err == nil && len(p.ids) > 0 {
			err = f(p.ids)
		}
		switch {
		case err != nil:
			return err
		case p.truncated:
			startID, first = p.lastID, p.lastID.Prefix()
		case p.lastPrefix >= tokenRange.Last:
			return nil
		default:
			first = p.lastPrefix + 1
		}
	}
}

// add merges one owner's response into the page.
func (p *page) add(m *wire.ObjectsReply, startID foci.ID) error {
	for k := range m.Objects {
		p.ids = append(p.ids, m.Objects[k].ID)
	}
	if !m.More {
		return nil
	}
	if len(m.Objects) == 0 || bytes.Compare(m.Objects[len(m.Objects)-1].ID[:], startID[:]) <= 0 {
		return foci.Errorf(foci.Protocol, "the object listing does not advance to the next page")
	}
	if last := m.Objects[len(m.Objects)-1].ID; !p.truncated || bytes.Compare(last[:], p.lastID[:]) < 0 {
		p.truncated, p.lastID = true, last
	}
	return nil
}

// page returns the first ids in a token range after startID, merged from enough owners.
func (r *reader) page(ctx context.Context, tokenRange ring.TokenRange, startID foci.ID, liveOnly bool) (page, error) {
	o := r.owners(tokenRange.First)
	tokenRange.Last = min(tokenRange.Last, o.tokenRange.Last)
	p := page{lastPrefix: tokenRange.Last}
	for i := range o.all {
		for _, set := range o.sets[i] {
			q := wire.Objects{Target: o.target(i), Compared: wire.Compared{TokenRanges: []ring.TokenRange{tokenRange}, Removed: !liveOnly}, Cells: []uint32{0}, After: startID, Set: set}
			m, _, err := ask[wire.ObjectsReply](ctx, r, &q)
			if err == nil {
				err = p.add(m, startID)
			}
			r.observe(o.all[i].Backend, err)
			if err != nil {
				return p, err
			}
		}
	}
	slices.SortFunc(p.ids, func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) })
	p.ids = slices.Compact(p.ids)
	if p.truncated {
		n, _ := slices.BinarySearchFunc(p.ids, p.lastID, func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) })
		p.ids = p.ids[:n+1]
	}
	return p, nil
}
