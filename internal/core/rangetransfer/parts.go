package rangetransfer

import (
	"time"

	"github.com/foci-store/foci/internal/core/ring"
)

// Pulls are sized to finish quickly, because an interrupted pull must repeat its comparison. They should not be tiny
// either, because each costs several round trips.
const (
	quickPull = 250 * time.Millisecond // after a faster pull, the next pull takes twice as many parts
	slowPull  = time.Second            // after a slower pull, the next pull takes half as many parts
)

// The duration of a pull that copies few objects is mostly a fixed cost of round trips and fsyncs, which a smaller pull
// would not save. Such a pull is therefore allowed to take lightPullPatience times as long. Otherwise a distant or busy
// node would stay at one part per pull, and would need minutes to transfer a backend that is nearly empty or nearly in
// sync.
const (
	lightPullObjects  = 64
	lightPullPatience = 16
)

// cut splits fragments into parts of equal size, aiming for the given total number of parts. It
// never joins fragments.
func cut(fragments []ring.Fragment, parts int) (all []ring.Fragment) {
	if parts <= 1 {
		return fragments
	}
	unit := uint64(0) // number of ID prefixes in one part
	for i := range fragments {
		for _, a := range fragments[i].TokenRanges {
			unit += (a.Last-a.First)/uint64(parts) + 1
		}
	}
	for i := range fragments {
		all = append(all, cutFragment(&fragments[i], unit)...)
	}
	return all
}

func cutFragment(p *ring.Fragment, unit uint64) (parts []ring.Fragment) {
	part, room := ring.Fragment{Owners: p.Owners}, unit
	add := func(a ring.TokenRange) {
		part.TokenRanges = append(part.TokenRanges, a)
		if room -= a.Last - a.First + 1; room == 0 {
			parts = append(parts, part)
			part, room = ring.Fragment{Owners: p.Owners}, unit
		}
	}
	for _, a := range p.TokenRanges {
		for a.Last-a.First >= room {
			next := a.First + room
			add(ring.TokenRange{First: a.First, Last: next - 1})
			a.First = next
		}
		add(a)
	}
	if len(part.TokenRanges) > 0 {
		parts = append(parts, part)
	}
	return parts
}

// adapt decides how many parts the next pull takes.
func (m *Machine) adapt(took time.Duration, moved int, err error) {
	if moved <= lightPullObjects {
		took /= lightPullPatience
	}
	switch {
	case err != nil || took > slowPull:
		m.partsPerPull = max(1, m.partsPerPull/2)
	case took < quickPull:
		m.partsPerPull = min(2*m.partsPerPull, len(m.fragments))
	}
}
