package mirrorplan

import (
	"slices"

	"github.com/foci-store/foci"
)

// entry is a version or a delete marker that the destination has, or will have after the steps so far.
type entry struct {
	copy   int // copy is an index of Key.Copies, or -1 if a step adds the entry.
	marker bool
	own    bool
	// adopted is [Copy.Adopted].
	adopted bool
	source  int          // source is the index of the version that the entry holds, or -1.
	high    foci.Version // high is the entry's position in the source's history. It is zero for foreign content.
	// upstream reports that the source's version was copied from this entry. The destination then decides
	// whether the entry is current.
	upstream bool
	// direct reports that this mirror wrote the entry, and that no other mirror wrote the source's version.
	direct bool
}

func (e *entry) foreign() bool { return !e.marker && !e.own && e.source < 0 }

// isSpared reports whether the entry is adopted content that the source has deleted.
func (e *entry) isSpared() bool { return !e.marker && e.adopted && e.source < 0 }

type planner struct {
	*Key
	Plan
	entries []entry // oldest first
	held    []bool  // held reports for each version whether the destination has it.
	echo    []bool  // echo reports for each version whether it has come back through a loop.
	high    foci.Version
	looped  bool // looped reports that the source has an echo.
}

// Plan compares both sides.
func (k *Key) Plan() Plan {
	p := planner{Key: k, held: make([]bool, len(k.Source))}
	p.findEchoes()
	p.match()
	if !k.Versioned {
		p.replace()
		return p.Plan
	}
	p.addMissing()
	if k.Delete {
		p.removeDeleted()
	}
	p.fixCurrent()
	return p.Plan
}

// findEchoes finds the "echoes": the versions that a loop of mirrors has brought back. A version that a client has
// restored from the destination is not an echo, although it has this mirror's stamp. Like such a client, a mirror
// between Foci clusters leaves the stamp unchanged. Unlike the client, that mirror also keeps the copy's ID.
func (p *planner) findEchoes() {
	p.echo = make([]bool, len(p.Source))
	var copies map[string]*Copy
	for i := range p.Source {
		v := &p.Source[i]
		if v.Stamp == nil || !slices.Contains(v.Stamp.Path, p.Mirror) {
			continue
		}
		if copies == nil {
			copies = map[string]*Copy{}
			for j := range p.Copies {
				copies[p.Copies[j].ID] = &p.Copies[j]
			}
		}
		unversioned := copies[NullID]
		p.echo[i] = !p.Returned(v) || v.Stamp.hops() == MaxPath || copies[v.ID.String()] != nil ||
			!p.Versioned && unversioned != nil && unversioned.Fingerprint == v.Fingerprint
		p.looped = p.looped || p.echo[i]
	}
}

// match finds the version that each copy holds.
func (p *planner) match() {
	byID, byOrigin := map[foci.Version]int{}, map[Origin][]int{}
	for i := range p.Source {
		v := &p.Source[i]
		if v.Marker {
			continue
		}
		o := v.origin()
		byID[v.ID], byOrigin[o] = i, append(byOrigin[o], i)
		if unnamed := (Origin{Fingerprint: o.Fingerprint}); v.Stamp != nil {
			byOrigin[unnamed] = append(byOrigin[unnamed], i) // The original may be a null version.
		}
	}
	for i := range p.Copies {
		c := &p.Copies[i]
		e := entry{copy: i, marker: c.Marker, own: p.Owns(c), adopted: c.Adopted, source: -1}
		switch {
		case c.Marker:
		case e.own:
			e.high, e.direct = c.Stamp.High, c.Stamp.hops() == 1
			if j, ok := byID[c.Stamp.Version]; ok && p.Source[j].Sum == c.Stamp.Sum {
				e.source, p.held[j] = j, true
			} else {
				p.Kept = append(p.Kept, i)
			}
		default:
			p.matchOther(&e, byOrigin)
		}
		if e.source >= 0 {
			p.Pairs = append(p.Pairs, Pair{e.source, i, e.upstream})
		}
		p.entries, p.high = append(p.entries, e), foci.Later(p.high, e.high)
	}
}

// matchOther matches content that this mirror did not write.
func (p *planner) matchOther(e *entry, byOrigin map[Origin][]int) {
	c := &p.Copies[e.copy]
	var same []int
	switch id, err := foci.ParseVersion(c.ID); {
	case !p.Versioned && len(p.Source) == 1 && !p.Source[0].Marker && p.Source[0].Fingerprint == c.Fingerprint:
		same = []int{0}
	case c.Stamp != nil:
		same = byOrigin[c.Stamp.Origin]
	case c.ID == NullID:
		same = byOrigin[Origin{Fingerprint: c.Fingerprint}]
	case err == nil: // The destination is a Foci gateway.
		same = byOrigin[Origin{id, c.Fingerprint}]
	}
	for _, j := range same {
		v := &p.Source[j]
		e.source, e.high, e.upstream, p.held[j] = j, v.ID, c.Stamp.hops() < max(v.Stamp.hops(), 1), true
	}
	if len(same) == 0 {
		p.Foreign = append(p.Foreign, e.copy)
	}
}

// wanted reports whether a version must be copied, and notes a version that cannot be copied.
func (p *planner) wanted(i int) bool {
	v := &p.Source[i]
	if v.Marker || p.held[i] || p.echo[i] || v.Folder && i < len(p.Source)-1 {
		return false
	}
	if v.Skip {
		p.Skipped = append(p.Skipped, i)
	}
	return !v.Skip
}

// deleted reports whether the source has no current content.
func (p *planner) deleted() bool { return len(p.Source) == 0 || p.Source[len(p.Source)-1].Marker }

// replace plans for a destination without versions.
func (p *planner) replace() {
	top, _ := p.top()
	switch {
	case p.deleted():
		if top != nil && top.own && !top.adopted && p.Delete {
			p.Steps = append(p.Steps, Step{Action: Remove, Copy: top.copy})
		}
	case !p.wanted(0):
		p.Looped = p.echo[0] && (top == nil || p.Copies[0].Fingerprint != p.Source[0].Fingerprint)
	case top != nil && !top.own:
		p.Blocked = true
	default:
		p.Kept = nil
		p.put(Put, 0)
	}
}

// top returns the newest content, or nil, and the number of delete markers above it.
func (p *planner) top() (e *entry, markers int) {
	for i := range slices.Backward(p.entries) {
		if !p.entries[i].marker {
			return &p.entries[i], markers
		}
		markers++
	}
	return nil, markers
}

func (p *planner) put(a Action, i int) {
	v := &p.Source[i]
	p.high, p.held[i] = foci.Later(p.high, v.ID), true
	p.Steps = append(p.Steps, Step{Action: a, Source: i, High: p.high})
	p.entries = append(p.entries, entry{copy: -1, own: true, source: i, high: p.high, direct: v.Stamp == nil})
}

func (p *planner) mark() {
	a := Mark
	if n := len(p.entries); n == 0 || p.entries[n-1].marker {
		a = MarkAgain
	}
	p.Steps = append(p.Steps, Step{Action: a})
	p.entries = append(p.entries, entry{copy: -1, marker: true, source: -1})
}

// addMissing appends the versions that the destination lacks, and the delete markers that are newer than all copies. In
// a loop, each side would count the other side's markers again. A marker is therefore added on top of a marker only if
// no other mirror has touched the key.
func (p *planner) addMissing() {
	top, have := p.top()
	want := 0
	for i := range p.Source {
		switch v := &p.Source[i]; {
		case p.wanted(i):
			p.put(Put, i)
			top, have = p.top()
			want = 0
		case v.Marker && p.high.Less(v.ID):
			want++
			if stacks := !p.looped && (top == nil || top.direct); want > have && (top == nil || !top.foreign()) && (have == 0 || stacks) {
				p.mark()
				have++
			}
		}
	}
}

// removeDeleted removes this mirror's copies of deleted versions, and then the surplus delete markers between each two
// remaining copies. In this order, deleted content never becomes current again.
func (p *planner) removeDeleted() {
	var low foci.Version
	var below *entry
	var ours, surplus []int // indexes of entries
	have, next := 0, 0      // next is the first version above the position in the variable low.
	closeRun := func(high foci.Version, top bool) {
		want := 0
		for ; next < len(p.Source) && (top || !high.Less(p.Source[next].ID)); next++ {
			if p.Source[next].Marker {
				want++
			}
		}
		if top && len(p.Source) > 0 && p.deleted() {
			want = max(want, 1)
		}
		surplus = append(surplus, ours[:min(len(ours), max(0, have-want))]...)
		ours, have, low = nil, 0, high
	}
	var gone []int
	for i := range p.entries {
		switch e := &p.entries[i]; {
		case e.marker:
			have++
			if e.copy >= 0 && (below != nil && below.own && !below.isSpared() || below == nil && !e.adopted) {
				ours = append(ours, i)
			}
			continue
		case e.isSpared():
		case e.own && e.source < 0:
			gone = append(gone, i)
		case e.source >= 0:
			closeRun(foci.Later(low, e.high), false)
		}
		below = &p.entries[i]
	}
	closeRun(low, true)
	removed := make([]bool, len(p.Copies))
	for _, i := range slices.Concat(gone, surplus) {
		removed[p.entries[i].copy] = true
		p.Steps = append(p.Steps, Step{Action: Remove, Copy: p.entries[i].copy})
	}
	p.entries = slices.DeleteFunc(p.entries, func(e entry) bool { return e.copy >= 0 && removed[e.copy] })
}

// fixCurrent makes the source's current version current at the destination. The current versions differ
// after the source has deleted its current version, and after a copy was appended out of order.
func (p *planner) fixCurrent() {
	top, markers := p.top()
	if p.deleted() {
		switch {
		case top == nil || markers > 0:
		case top.foreign():
			p.Blocked = len(p.Source) > 0
		default:
			p.mark()
		}
		return
	}
	current := len(p.Source) - 1
	switch v := &p.Source[current]; {
	case p.echo[current]:
		p.Looped = top == nil || markers > 0 || top.copy < 0 || p.Copies[top.copy].Fingerprint != v.Fingerprint
	case top == nil || v.Skip:
	case top.source == current && markers == 0:
	case top.foreign() || slices.ContainsFunc(p.entries, func(e entry) bool { return e.upstream && e.source == current }):
		p.Blocked = true
	default:
		p.put(PutAgain, current)
	}
}
