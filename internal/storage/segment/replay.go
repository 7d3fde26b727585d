package segment

import (
	"slices"

	"github.com/foci-store/foci"
)

// Tail describes the records at the end of the log that are not known to be synced. They belong to at most two batches.
// They are kept because they may have been acknowledged. They must be rewritten to a new segment before they become
// visible, because an fsync proves nothing about bytes whose earlier fsync failed.
type Tail struct {
	Proven uint32 // the newest segment is known to be synced up to this offset
	Whole  []Loc  // complete records after Proven
}

// Replay calls fn, in order, for every record that is known to be synced, starting at the given
// position. It returns the tail. fn must not retain any part of h.
//
// Replay reads the headers of a sealed segment from its summary if possible. It fails with Corrupt if a segment that it
// reads belongs to another backend, or is shorter than its sealed length.
//
// For damage in synced data, Replay calls onDamage with the range that has no valid record, and continues after that
// range. It fails with Corrupt if the start position is beyond the end of the log. It fails with [ErrRemoved] if the
// segment of the start position has been removed. The caller's position then dates from before that removal.
func (c *Chain) Replay(from Pos, fn func(h *RecordHeader, loc Loc) error, onDamage func(segment uint64, from, to uint32) error) (Tail, error) {
	if from.Segment == 0 {
		from = c.begin()
	}
	newest := c.Newest()
	l := c.at(from.Segment)
	if l != nil {
		if err := c.check(l); err != nil {
			return Tail{}, err
		}
	}
	switch {
	case l == nil && from.Segment < newest:
		return Tail{}, foci.Errorf(foci.Corrupt, "%w: segment %d", ErrRemoved, from.Segment)
	case l == nil || from.Offset > l.sealed || from.Offset < HeaderSize:
		return Tail{}, corrupt("the log ends before byte %d of segment %d, which had been synced", from.Offset, from.Segment)
	}
	for i := range c.links {
		l := &c.links[i]
		number := l.number
		if number < from.Segment || number == newest || l.removing {
			continue
		}
		if err := c.replaySealed(l, max(HeaderSize, from.within(number)), fn, onDamage); err != nil {
			return Tail{}, err
		}
	}
	return c.replayNewest(newest, max(HeaderSize, from.within(newest)), fn, onDamage)
}

// begin returns the start of the first segment to replay. Earlier segments are being removed,
// and their files may be gone.
func (c *Chain) begin() Pos {
	i := slices.IndexFunc(c.links, func(l link) bool { return !l.removing })
	return Pos{Segment: c.links[i].number, Offset: HeaderSize}
}

// within is the position's offset if it lies in the segment, 0 otherwise.
func (p Pos) within(segment uint64) uint32 {
	if p.Segment != segment {
		return 0
	}
	return p.Offset
}

func (c *Chain) replaySealed(l *link, from uint32, fn func(*RecordHeader, Loc) error, onDamage func(uint64, uint32, uint32) error) error {
	if err := c.check(l); err != nil || from >= l.sealed {
		return err
	}
	sum, _ := readSummaryOf(c.fs, c.dir, l.header) // After an error, the summary is empty.
	return sum.walk(from, l.sealed, fn, func(from, to uint32) error {
		w, err := c.walk(l.number, from)
		if err != nil {
			return err
		}
		defer w.close()
		w.rewind(from, to)
		return w.all(fn, func(from, to uint32) error { return onDamage(l.number, from, to) })
	})
}

// replayNewest reads the whole segment before it calls fn: only the last records
// state how far the segment was synced.
func (c *Chain) replayNewest(number uint64, from uint32, fn func(*RecordHeader, Loc) error, onDamage func(uint64, uint32, uint32) error) (t Tail, err error) {
	w, err := c.walk(number, from)
	if err != nil {
		return t, err
	}
	defer w.close()
	t.Proven = max(from, w.file.header.Synced)
	t.Proven = max(t.Proven, c.syncedEnd.within(number))
	for w.next() {
		t.Proven = max(t.Proven, w.header.Synced)
	}
	claim, err := w.syncedAfterDamage()
	if err != nil {
		return t, err
	}
	t.Proven = max(t.Proven, claim)
	if t.Whole, err = w.completeFrom(t.Proven); err != nil {
		return t, err
	}
	w.rewind(from, t.Proven)
	err = w.all(fn, func(from, to uint32) error { return onDamage(number, from, to) })
	if err == nil && (w.hasBadPayload || w.hasBadSectorAfter(t.Proven)) { // The sector may hold acknowledged records of the tail.
		err = onDamage(number, t.Proven, t.Proven)
	}
	return t, err
}

// ReadTail calls fn with each complete record of the tail, payload included.
func (c *Chain) ReadTail(t Tail, fn func(r *Record) error) error {
	if len(t.Whole) == 0 {
		return nil
	}
	f, err := OpenFile(c.fs, c.dir, c.Newest())
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for _, loc := range t.Whole {
		h, err := f.Read(loc)
		if err != nil {
			return recoveryError(err)
		}
		if err := fn(&h.Record); err != nil {
			return err
		}
	}
	return nil
}
