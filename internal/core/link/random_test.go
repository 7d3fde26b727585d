package link

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const step = 10 * time.Millisecond

// world is a link by several tables that come and go, and a peer that restarts with other
// addresses.
type world struct {
	t      *testing.T
	rng    *rand.Rand
	cfg    Config
	m      *Machine
	tables int
	now    time.Duration
	cut    map[foci.Table]bool // nothing arrives, and dials hang
	closed map[foci.Table]bool // dials are refused
	late   map[foci.Table]bool
	addrs  []route.Address
	inc    foci.Incarnation
	next   Conn
	conns  map[Conn]*worldConn
	dials  []Effect
	begun  []time.Duration
}

type worldConn struct {
	addr  route.Address
	pulse Pulse
}

func (w *world) carryOut(out []Effect) {
	for len(out) > 0 {
		e := out[0]
		out = out[1:]
		switch e.Do {
		case Dial:
			w.dials, w.begun = append(w.dials, e), append(w.begun, w.now)
		case Close:
			if w.conns[e.Conn] != nil {
				delete(w.conns, e.Conn)
				out = append(out, w.m.Lost(nil, w.now, e.Conn, e.Err)...)
			}
		}
	}
}

// finish ends the dials that are due.
func (w *world) finish() {
	dials, begun := w.dials, w.begun
	w.dials, w.begun = nil, nil
	for i, e := range dials {
		age := w.now - begun[i]
		switch {
		case w.cut[e.Addr.Table] && age < 5*time.Second, age < 20*time.Millisecond:
			w.dials, w.begun = append(w.dials, e), append(w.begun, begun[i])
		case w.cut[e.Addr.Table], w.closed[e.Addr.Table], !slices.Contains(w.addrs, e.Addr):
			w.carryOut(w.m.DialFailed(nil, w.now, e.Slot, e.Attempt, errors.New("no")))
		default:
			w.next++
			c := &worldConn{addr: e.Addr, pulse: Pulse{Conn: w.next}}
			w.conns[w.next] = c
			out, err := w.m.Opened(nil, w.now, e.Slot, e.Attempt, w.next, w.inc, e.Addr)
			if err != nil {
				delete(w.conns, c.pulse.Conn)
			}
			w.carryOut(out)
		}
	}
}

// open lists the channels in the order of their opening.
func (w *world) open() []Conn { return slices.Sorted(maps.Keys(w.conns)) }

func (w *world) beat(n int) {
	var list []Pulse
	for _, id := range w.open() {
		c := w.conns[id]
		p := &c.pulse
		if n%4 == 0 {
			p.Pings.Sent++
			if p.Asked || w.late[c.addr.Table] {
				p.Pings.Late++
			}
			p.Asked = true
		}
		if !w.cut[c.addr.Table] {
			p.Heard++
			p.Asked = false
		}
		list = append(list, *p)
	}
	w.carryOut(w.m.Beat(nil, w.now, list))
}

func (w *world) fault() {
	t := foci.Table(w.rng.IntN(w.tables))
	switch w.rng.IntN(8) {
	case 0:
		w.cut[t] = true
	case 1:
		w.closed[t] = true
	case 2:
		w.late[t] = true
	case 3, 4:
		delete(w.cut, t)
		delete(w.closed, t)
		delete(w.late, t)
	case 5: // the peer restarts
		w.inc++
		if w.rng.IntN(2) == 0 {
			w.addrs = nil
			for t := range foci.Table(w.tables) {
				if w.rng.IntN(3) > 0 || int(t) == w.tables-1 && len(w.addrs) == 0 {
					w.addrs = append(w.addrs, route.Address{Host: string(rune('a' + w.rng.IntN(4))), Table: t})
				}
			}
		}
		for _, id := range w.open() {
			delete(w.conns, id)
			w.carryOut(w.m.Lost(nil, w.now, id, errors.New("reset")))
		}
	case 6:
		w.carryOut(w.m.SetAddrs(nil, w.now, w.addrs))
	case 7:
		for _, id := range w.open() {
			if w.conns[id] != nil && w.conns[id].addr.Table == t {
				delete(w.conns, id)
				w.carryOut(w.m.Lost(nil, w.now, id, errors.New("reset")))
			}
		}
	}
}

const (
	calm  = 60 * time.Second  // no fault from then on
	quiet = 110 * time.Second // nothing needs a dial from then on
	end   = 140 * time.Second
)

// TestRandomTables breaks tables at random and restarts the peer. There are never many dials
// or channels, no timer is due at once again, and in the end each class has its best table.
func TestRandomTables(t *testing.T) {
	testmain.Slow(t)
	for seed := range uint64(100) {
		w := newWorld(t, seed)
		for ; w.now < end; w.now += step {
			switch {
			case w.now < calm && w.rng.IntN(150) == 0:
				w.fault()
			case w.now == calm:
				clear(w.cut)
				clear(w.closed)
				clear(w.late)
				w.carryOut(w.m.SetAddrs(nil, w.now, w.addrs))
			}
			w.finish()
			if n := int(w.now / step); n%25 == 0 {
				w.beat(n / 25)
			}
			w.carryOut(w.m.Tick(nil, w.now))
			if at, ok := w.m.NextWake(); ok && at <= w.now {
				t.Fatalf("seed %d: at %v it wakes at %v", seed, w.now, at)
			}
			if len(w.dials) > 40 || len(w.conns) > 60 || w.now > quiet && len(w.dials) > 0 {
				t.Fatalf("seed %d: at %v %d dials, %d channels", seed, w.now, len(w.dials), len(w.conns))
			}
		}
		w.verify(seed)
	}
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(seed, 1)), cut: map[foci.Table]bool{}, closed: map[foci.Table]bool{}, late: map[foci.Table]bool{},
		conns: map[Conn]*worldConn{}, inc: 1,
	}
	w.tables = 1 + w.rng.IntN(4)
	w.cfg = Config{
		Node: foci.NodeID{1}, Rand: w.rng.Float64, Eager: w.rng.IntN(2) == 0,
		Channels: [foci.NumClasses]int{1 + w.rng.IntN(2), 1, 2, 1, 1},
	}
	for c := range w.cfg.Tables {
		for _, n := range w.rng.Perm(w.tables + 2)[:w.rng.IntN(w.tables+2)] { // the peer has no address in some
			if last := len(w.cfg.Tables[c]) - 1; last >= 0 && w.rng.IntN(3) == 0 {
				w.cfg.Tables[c][last] = append(w.cfg.Tables[c][last], foci.Table(n))
				continue
			}
			w.cfg.Tables[c] = append(w.cfg.Tables[c], []foci.Table{foci.Table(n)})
		}
	}
	w.m = New(w.cfg)
	for n := range w.tables {
		w.addrs = append(w.addrs, route.Address{Host: "a", Table: foci.Table(n)})
	}
	w.carryOut(w.m.SetAddrs(nil, 0, w.addrs))
	w.carryOut(w.m.Member(nil, 0))
	return w
}

// verify checks that the link has all its channels, each in the best table.
func (w *world) verify(seed uint64) {
	if w.m.State() != Up || len(w.m.retired) > 0 {
		w.t.Fatalf("seed %d: %v, %d retired", seed, w.m.State(), len(w.m.retired))
	}
	status, _ := w.m.Paths(w.now)
	for _, s := range status {
		if s.State != "healthy" {
			w.t.Fatalf("seed %d: %+v", seed, status)
		}
	}
	w.m.each(func(where Slot, s *slot) {
		switch {
		case where.Class == foci.Ping:
		case s.usable():
			ranked := w.cfg.Tables[where.Class]
			for _, id := range ranked.List() {
				if ranked.Rank(id) < ranked.Rank(s.addr.Table) && w.serves(id) {
					w.t.Fatalf("seed %d: %v takes table %d, not %d: %+v", seed, where, s.addr.Table, id, status)
				}
			}
		case where.Class == foci.State || w.cfg.Eager:
			w.t.Fatalf("seed %d: %v is %v", seed, where, w.m.SlotState(where))
		}
	})
}

func (w *world) serves(id foci.Table) bool {
	return slices.ContainsFunc(w.addrs, func(a route.Address) bool { return a.Table == id })
}
