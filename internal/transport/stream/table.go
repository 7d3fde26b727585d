package stream

import "github.com/foci-store/foci"

// stream is one request and its reply on one channel, on either side.
type stream struct {
	id uint32 // 0 if the slot is free

	req *Request  // dialling side; nil once the reply is not wanted
	in  *Incoming // listening side

	out       *outgoing // uncopied message being sent
	body      *Body     // long message being received; nil when it is thrown away
	remaining int64     // bytes of the incoming message that have not arrived yet
	credit    int64     // flow-control credit left to the sender of the incoming message
	begun     bool      // dialling side: the reply has begun
	pulses    int64     // dialling side: progress reports for a copy request
	pace      progress  // listening side: progress of the arriving request
}

// table holds a channel's streams in a slice. A stream ID has the slot in its low bits and a generation in its high
// bits. The generation keeps a reply to an earlier stream in the same slot from being mistaken for a reply to the
// current stream. The dialling side opens streams and the listening side accepts them. A slot is not reused until its
// reply has ended, even if the request was canceled.
type table struct {
	slots   []stream
	free    []uint16 // dialling side: a LIFO stack, so that reused slots are in the CPU cache
	gen     uint16   // generation of the most recently opened stream
	used    int
	limit   int  // maximum number of slots
	accepts bool // set on the listening side, where the peer chooses the slots
}

const slotBits = 16

func slotOf(id uint32) int { return int(id & (1<<slotBits - 1)) }

// open allocates a stream in a free slot. It returns nil if all slots are in use.
func (t *table) open() *stream {
	if t.used >= t.limit {
		return nil
	}
	var slot int
	if n := len(t.free); n > 0 {
		slot = int(t.free[n-1])
		t.free = t.free[:n-1]
	} else {
		slot = len(t.slots)
		t.grow(slot)
	}
	if t.gen++; t.gen == 0 { // so that no id is 0
		t.gen = 1
	}
	t.used++
	s := &t.slots[slot]
	*s = stream{id: uint32(t.gen)<<slotBits | uint32(slot)}
	return s
}

// accept takes the slot that the peer chose.
func (t *table) accept(id uint32) (*stream, error) {
	slot := slotOf(id)
	if slot >= t.limit {
		return nil, foci.Errorf(foci.Protocol, "stream %#x exceeds the negotiated limit of %d", id, t.limit)
	}
	t.grow(slot)
	s := &t.slots[slot]
	if s.id != 0 {
		return nil, foci.Errorf(foci.Protocol, "stream %#x begins before stream %#x has ended", id, s.id)
	}
	t.used++
	t.accepts = true
	*s = stream{id: id}
	return s, nil
}

// grow makes room for a slot. It invalidates pointers into the table, so a
// *stream must not be used after conn.mu is released.
func (t *table) grow(slot int) {
	for len(t.slots) <= slot {
		t.slots = append(t.slots, stream{})
	}
}

// get returns the open stream with that ID, or nil.
func (t *table) get(id uint32) *stream {
	slot := slotOf(id)
	if id == 0 || slot >= len(t.slots) || t.slots[slot].id != id {
		return nil
	}
	return &t.slots[slot]
}

// release ends a stream.
func (t *table) release(id uint32) {
	s := t.get(id)
	if s == nil {
		return
	}
	*s = stream{}
	if t.used--; !t.accepts {
		t.free = append(t.free, uint16(slotOf(id)))
	}
}

// trim frees the slots left by a burst, if no stream is open.
func (t *table) trim() {
	if t.used == 0 && cap(t.slots) > keepSlots {
		t.slots, t.free = nil, nil
	}
}

// keepSlots is how many slots an idle channel keeps.
const keepSlots = 4

// each calls f for every open stream.
func (t *table) each(f func(*stream)) {
	for i := range t.slots {
		if t.slots[i].id != 0 {
			f(&t.slots[i])
		}
	}
}
