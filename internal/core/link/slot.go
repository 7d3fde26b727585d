package link

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
)

// slot holds the state of one channel position in a link.
type slot struct {
	conn            Conn   // the open channel; 0: none
	dialing         uint64 // the attempt in progress; 0: none
	dialledAt       time.Duration
	dialled         route.Address // dialled is the address that was last dialled for the slot.
	addr            route.Address // addr is the address of the open channel.
	wanted          bool
	tried           bool // a dial failed since the peer became suspect
	draining        bool // draining means that the peer will close the channel.
	doomed          bool // doomed means that the channel was closed, and a call to Lost will follow.
	incarnation     foci.Incarnation
	openedAt        time.Duration
	pings           path.Pings // ping statistics as of the last beat
	receivedBytes   int64      // bytes received, at the last beat
	totalBytes      int64      // bytes received and sent, at the last beat
	busy            bool       // the channel had a request at the last beat
	unansweredBeats int        // beats without a byte while a ping is unanswered
	silentBeats     int        // beats without a byte
	idle            int        // beats without a request
}

// usable reports whether the channel accepts requests.
func (s *slot) usable() bool { return s.conn != 0 && !s.draining && !s.doomed }

// vacant reports whether a channel may be dialled into the slot.
func (s *slot) vacant() bool { return s.dialing == 0 && (s.conn == 0 || s.draining) }

// free empties the slot.
func (s *slot) free() {
	s.conn, s.draining, s.doomed = 0, false, false
}

// at returns a slot, or nil if its class or index is out of range.
func (m *Machine) at(where Slot) *slot {
	if where.Class >= foci.NumClasses || where.Index < 0 || where.Index >= len(m.slots[where.Class]) {
		return nil
	}
	return &m.slots[where.Class][where.Index]
}

// each calls f for every slot.
func (m *Machine) each(f func(where Slot, s *slot)) {
	for c := range m.slots {
		for i := range m.slots[c] {
			f(Slot{foci.Class(c), i}, &m.slots[c][i])
		}
	}
}

// find returns the slot of an open channel, or nil. A retired channel has its own copy of the
// slot.
func (m *Machine) find(conn Conn) (Slot, *slot) {
	for c := range m.slots {
		for i := range m.slots[c] {
			if conn != 0 && m.slots[c][i].conn == conn {
				return Slot{foci.Class(c), i}, &m.slots[c][i]
			}
		}
	}
	for i := range m.retired {
		if r := &m.retired[i]; r.conn == conn {
			return r.where, &r.slot
		}
	}
	return Slot{}, nil
}

// wants reports whether a slot should have a channel.
func (m *Machine) wants(where Slot, s *slot) bool {
	if where.Class == foci.Ping {
		if _, present := m.addrs.Table(m.tableOf(where)); !present && m.addrs.Tables() > 0 {
			return false // the peer has no address in that table any more
		}
		if m.member || m.state != Unknown || m.numWaiting > 0 {
			return true
		}
	}
	if where.Index > 0 && m.slots[where.Class][0].wanted && where.Index < m.addrs.Spread(where.Class) {
		return true // keep one channel in each route table that the class uses
	}
	return s.wanted || m.member && (m.cfg.Eager || where.Class == foci.State)
}

// pings returns the required number of ping slots.
func (m *Machine) pings() int { return max(1, m.addrs.Tables()) * m.cfg.Channels[foci.Ping] }

// tableOf returns the index of the route table that a ping slot belongs to.
func (m *Machine) tableOf(where Slot) int { return where.Index / m.cfg.Channels[foci.Ping] }

// PingSlot returns the first ping slot for the route table of an address that was dialled outside
// the machine. An unknown route table is added.
func (m *Machine) PingSlot(addr route.Address) Slot {
	m.addrs.Opened(addr)
	m.addPings()
	return Slot{foci.Ping, m.addrs.Place(addr.Table) * m.cfg.Channels[foci.Ping]}
}

// pinging reports whether a ping channel is open in a route table.
func (m *Machine) pinging(table foci.Table) bool {
	for i := range m.slots[foci.Ping] {
		if s := &m.slots[foci.Ping][i]; s.usable() && s.addr.Table == table {
			return true
		}
	}
	return false
}

// usable reports whether a channel of a class accepts requests.
func (m *Machine) usable(class foci.Class) bool {
	for i := range m.slots[class] {
		if m.slots[class][i].usable() {
			return true
		}
	}
	return false
}

// Open returns the channel in a slot if it accepts requests, else 0.
func (m *Machine) Open(where Slot) Conn {
	if s := m.at(where); s != nil && s.usable() {
		return s.conn
	}
	return 0
}

// SlotState names the state of a slot, for output.
func (m *Machine) SlotState(where Slot) string {
	s := m.at(where)
	switch {
	case s == nil:
		return "idle"
	case s.draining:
		return "draining"
	case s.conn != 0:
		return "open"
	case s.dialing != 0:
		return "dialing"
	case m.wants(where, s):
		return "wanted"
	}
	return "idle"
}

// Slots returns the number of slots that a class has.
func (m *Machine) Slots(class foci.Class) int { return len(m.slots[class]) }

// Widen dials one more channel of a class, unless one is being dialled.
func (m *Machine) Widen(out []Effect, now time.Duration, class foci.Class) []Effect {
	for i := range m.slots[class] {
		switch s := &m.slots[class][i]; {
		case class == foci.Ping && !m.wants(Slot{class, i}, s):
		case s.dialing != 0 || s.wanted && s.conn == 0:
			return out
		case s.conn == 0:
			s.wanted = true
			return m.dial(out, now)
		}
	}
	return out
}
