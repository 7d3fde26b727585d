package path

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/route"
)

// Addresses tracks the paths to one peer: the last dial result of each address, and the health
// of each route table. [Addresses.Choose] selects the address to dial, and [Addresses.Better]
// decides whether an open channel should be replaced.
type Addresses struct {
	classes     Classes
	returnDelay time.Duration // how long a failure counts against a table or address
	list        []address
	tables      []table       // a table's index never changes
	proven      route.Address // proven is the address of the last successful dial, or zero.
}

type address struct {
	route.Address
	unadvertised bool // the peer does not currently advertise the address
	failed       bool // the last dial failed
	failedAt     time.Duration

	stall   time.Duration // duration for which the address was avoided after its last stall; 0 if it never stalled
	stalled time.Duration // time until which the address is avoided
}

// NewAddresses returns an empty address list. The classes argument gives each class's route table preferences. The
// returnDelay argument is how long a failed route table must be healthy before classes return to it. It is also how
// long a failed dial counts against an address. Zero selects [DefaultReturn].
func NewAddresses(classes Classes, returnDelay time.Duration) *Addresses {
	if returnDelay == 0 {
		returnDelay = DefaultReturn
	}
	return &Addresses{classes: classes, returnDelay: returnDelay}
}

// Prefer replaces the route tables that each class prefers.
func (a *Addresses) Prefer(classes Classes) { a.classes = classes }

// Set replaces the addresses, in the order in which to dial them, and reports whether any is new.
// It keeps the dial results of addresses that stay. The address of the last successful dial is
// always kept, because addrs may be out of date. That address comes first while the peer is
// connected, and last otherwise.
func (a *Addresses) Set(addrs []route.Address, connected bool) (added bool) {
	addrs = addrs[:min(len(addrs), foci.MaxAddrs)]
	next := make([]address, 0, len(addrs)+1)
	for i := range a.tables {
		a.tables[i].present = false
	}
	for _, addr := range addrs {
		v := address{Address: addr}
		if old := a.find(addr); old != nil {
			v = *old
			v.unadvertised = false
		} else {
			added = true
		}
		next = append(next, v)
		a.addTable(addr.Table)
	}
	if p := a.proven; p.Host != "" && len(next) < foci.MaxAddrs && !slices.Contains(addrs, p) {
		at := len(next)
		if connected {
			at = 0
		}
		next = slices.Insert(next, at, address{Address: p, unadvertised: true})
		a.addTable(p.Table)
	}
	a.list = next
	return added
}

func (a *Addresses) find(addr route.Address) *address {
	for i := range a.list {
		if a.list[i].Address == addr {
			return &a.list[i]
		}
	}
	return nil
}

// Opened records that a dial of an address opened a channel. An address that is not
// in the list is inserted first, so that the other channels are dialled there too.
func (a *Addresses) Opened(addr route.Address) {
	a.proven = addr
	if known := a.find(addr); known != nil {
		known.failed = false
		return
	}
	if addr.Host == "" {
		return // this process did not dial the channel
	}
	a.list = slices.Insert(a.list, 0, address{Address: addr, unadvertised: true})
	a.list = a.list[:min(len(a.list), foci.MaxAddrs)]
	a.addTable(addr.Table)
}

// Failed records a failed dial. If the address's route table has no open ping channel, the table is
// marked failed too. An address that is not advertised is dropped once another address has been
// dialled successfully.
func (a *Addresses) Failed(addr route.Address, now time.Duration) {
	if known := a.find(addr); known != nil {
		known.failed, known.failedAt = true, now
		if known.unadvertised && a.proven != addr {
			a.drop(addr)
		}
	}
	if t := a.table(addr.Table); t != nil && !t.up && !t.failed {
		t.failed, t.why = true, "the peer could not be dialled"
	}
}

// maxStall is the longest time for which a stalled channel counts against an address.
const maxStall = 5 * time.Minute

// Stalled records that a channel went silent while pings in its route table still succeed. The openedAt argument is
// when the channel was opened. If the channel was opened recently, the path probably drops large packets, so the
// address is avoided for a while. The penalty doubles each time the stall recurs soon after the previous penalty ended.
func (a *Addresses) Stalled(addr route.Address, openedAt, now time.Duration) {
	v := a.find(addr)
	if v == nil || now-openedAt >= a.returnDelay || now < v.stalled {
		return
	}
	if v.stall = min(2*v.stall, maxStall); v.stall == 0 || now-v.stalled >= v.stall {
		v.stall = a.returnDelay
	}
	v.failedAt, v.stalled = now, now+v.stall
}

func (a *Addresses) drop(addr route.Address) {
	a.list = slices.DeleteFunc(a.list, func(v address) bool { return v.Address == addr })
	if t := a.table(addr.Table); t != nil {
		t.present = slices.ContainsFunc(a.list, func(v address) bool { return v.Table == addr.Table })
	}
}

// Has reports whether an address is in the list.
func (a *Addresses) Has(addr route.Address) bool { return a.find(addr) != nil }

// Len is the number of addresses.
func (a *Addresses) Len() int { return len(a.list) }

// List returns the addresses in the order in which they are dialled.
func (a *Addresses) List() []route.Address {
	list := make([]route.Address, len(a.list))
	for i := range a.list {
		list[i] = a.list[i].Address
	}
	return list
}

// Choose returns the address to dial for the n-th channel of a class. Among the healthiest addresses, it picks the
// address in the class's preferred route table. If the last dial of every address failed, it picks the address whose
// failure is oldest. Tables in backoff are skipped.
func (a *Addresses) Choose(class foci.Class, n int, now time.Duration) (route.Address, bool) {
	return a.pick(class, n, now, func(t *table) bool { return t.RetryAt <= now })
}

// Next returns the address that Choose would pick if no table were in backoff.
func (a *Addresses) Next(class foci.Class, now time.Duration) (route.Address, bool) {
	return a.pick(class, 0, now, func(*table) bool { return true })
}

// ChooseIn picks the address to dial for the ping channel of one route table.
func (a *Addresses) ChooseIn(id foci.Table, now time.Duration) (route.Address, bool) {
	return a.pick(foci.Ping, 0, now, func(t *table) bool { return t.id == id && t.RetryAt <= now })
}

// pick is like choose, but returns only the address.
func (a *Addresses) pick(class foci.Class, n int, now time.Duration, eligible func(*table) bool) (route.Address, bool) {
	best, _ := a.choose(class, n, now, eligible)
	if best == nil {
		return route.Address{}, false
	}
	return best.Address, true
}

// Better returns the address to which the open n-th channel of a class should move, or false if the channel should
// stay. The address is in a healthy route table. The class either prefers that table to the channel's current table, or
// uses both tables together. If the current table has failed, any healthy table qualifies.
func (a *Addresses) Better(class foci.Class, n int, present foci.Table, now time.Duration) (route.Address, bool) {
	best, is := a.choose(class, n, now, func(t *table) bool { return t.up && t.RetryAt <= now })
	if best == nil || is != healthy || best.Table == present || mutant.On(mutant.FirstTable) {
		return route.Address{}, false
	}
	t := a.table(present)
	to, from := a.classes[class].Rank(best.Table), a.classes[class].Rank(present)
	if t != nil && !t.broken(now) && (to > from || to == from && a.classes.alike(class, present) == nil) {
		return route.Address{}, false
	}
	return best.Address, true
}

// Hangs reports whether a class should abandon a dial in progress. That is the case if the dialed address or its route
// table is unhealthy, and the class has another route table that is healthy.
func (a *Addresses) Hangs(class foci.Class, dialled route.Address, now time.Duration) bool {
	v := a.find(dialled)
	if v == nil || a.health(v, now) == healthy {
		return false
	}
	best, is := a.choose(class, 0, now, func(t *table) bool { return t.RetryAt <= now })
	return best != nil && is == healthy && best.Table != dialled.Table
}

// NextDial returns the earliest time at which an address in the given route table may be dialled. If
// the anyTable argument is true, NextDial considers every table. It returns false if there is no such
// address.
func (a *Addresses) NextDial(id foci.Table, anyTable bool) (at time.Duration, ok bool) {
	for i := range a.list {
		if t := a.table(a.list[i].Table); t != nil && (anyTable || t.id == id) && (!ok || t.RetryAt < at) {
			at, ok = t.RetryAt, true
		}
	}
	return at, ok
}

// choose picks among the addresses in the route tables that the callback accepts.
func (a *Addresses) choose(class foci.Class, n int, now time.Duration, eligible func(*table) bool) (best *address, is health) {
	bestRank := 0
	for i := range a.list {
		v := &a.list[i]
		if t := a.table(v.Table); t == nil || !eligible(t) {
			continue
		}
		h, rank := a.health(v, now), a.classes[class].Rank(v.Table)
		switch {
		case best == nil, h < is,
			h == is && h == refusing && v.failedAt < best.failedAt,
			h == is && h != refusing && rank < bestRank:
			best, is, bestRank = v, h, rank
		}
	}
	if best != nil && is == healthy {
		best = a.assignTable(class, n, best, now, eligible)
	}
	return best, is
}
