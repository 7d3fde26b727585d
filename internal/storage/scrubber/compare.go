package scrubber

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/scrub"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// comparison checks that every row points to its record, and that every record has a row or needs none. The index is in
// hash order, so a lookup for each record would cost a seek. The comparison has these stages instead:
//
//  1. If the node has restarted during the pass, the sums that were computed while reading the log are lost. Compute
//     those sums again from the headers.
//  2. Scan the index, and sum the rows of each segment. If the sums of a segment's rows equal the sums of its records,
//     the segment needs no further check.
//  3. Collect the records of the other segments as suspects, as many as fit in memory.
//  4. Scan the index again, and clear each suspect that has a row, even a row that points to another copy.
//  5. Look up the remaining suspects one by one. Continue with stage 3 if segments are left.
//
// The index changes during the scans, and a record may lack its row on purpose. A difference in the sums therefore does
// not prove damage. It only selects records and rows for a direct check, which then reports any damage.
type comparison struct {
	s     *Scrubber
	end   scrub.Place                   // end is the end of the log that the pass covers.
	stage func(cost *int64) (err error) // stage performs the next step. It is nil at the end.

	at     scrub.Place  // at is the next header to sum or to collect.
	cursor scrub.Cursor // cursor is the next row to scan.

	window   []uint64  // window holds the segments of the suspects, in ascending order.
	suspects []suspect // suspects is sorted by key from stage 4 on.
}

// suspect is a record of a segment whose sums differ.
type suspect struct {
	key            uint64
	offset, length uint32
	segment        uint32 // segment is an index into comparison.window.
	header         uint16
	cleared        bool
}

// A header's length fits in suspect.header.
const _ = uint16(segment.MaxRecordHeader)

// DefaultSuspects is the default of [Config.MaxSuspects]. That many suspects take 48 MiB.
const DefaultSuspects = 1 << 21

// The approximate numbers of bytes that an operation reads from the disk.
const (
	rowCost    = 128
	lookupCost = 4 << 10
	headerCost = 256 << 10 // headerCost applies to the header of a large record in a segment without a summary.
)

func (s *Scrubber) newComparison(end scrub.Place) *comparison {
	c := &comparison{s: s, end: end}
	c.stage = c.sumHeaders
	return c
}

// step performs one step of the comparison.
func (c *comparison) step() (out scrub.Outcome) {
	switch err := c.stage(&out.Cost); {
	case err != nil:
		if errors.Is(err, index.ErrDamaged) {
			c.s.damaged(err)
		}
		c.s.cfg.Log.Warn("the scrub cannot read the index; the remaining rows are not checked in this pass", "err", err)
		out.Last = true
	case c.stage == nil:
		c.s.cfg.Damage.ForgetNameless()
		out.Last = true
	}
	return out
}

// sumHeaders is stage 1.
func (c *comparison) sumHeaders(cost *int64) error {
	for {
		number, length, ok := c.s.segmentFrom(c.at, c.end)
		if !ok {
			c.at, c.stage = scrub.Place{}, c.sumRows
			return nil
		}
		sums := c.s.sumsOf(number)
		if sums.next < length {
			sums.next = c.walkHeaders(number, sums.next, length, cost, func(h *segment.RecordHeader, loc segment.Loc) { c.s.addRecord(sums, h, loc) })
			return nil
		}
		c.at = scrub.Place{Segment: number + 1}
	}
}

// stepHeaders is the number of headers after which a step ends.
const stepHeaders = 1 << 16

// walkHeaders calls visit for the headers in a range of a segment, and returns the offset at which the next step continues. It
// skips unreadable parts, which the log phase reports.
func (c *comparison) walkHeaders(number uint64, from, end uint32, cost *int64, visit func(*segment.RecordHeader, segment.Loc)) uint32 {
	f, err := c.s.cfg.Files.Acquire(number)
	if err != nil {
		return end
	}
	defer f.Done()
	at, headers, maxCost := from, 0, uint64(headerCost)
	if c.s.limit > 0 && f.CheckSummary() == nil { // The cost matters only under a rate limit.
		maxCost = lookupCost
	}
	err = f.WalkSealed(from, end, func(h *segment.RecordHeader, loc segment.Loc) error {
		visit(h, loc)
		*cost += int64(min(loc.Space(), maxCost))
		at = loc.End().Offset
		headers++
		if headers == stepHeaders || c.s.exceedsRate(*cost) || !c.s.turns.Next(0) {
			return errStepLimit
		}
		return nil
	}, func(_, _ uint32) error { return nil })
	if errors.Is(err, errStepLimit) {
		return at
	}
	return end
}

// sumRows is stage 2. It also checks the rows that point to damage, or to a segment that does not exist.
func (c *comparison) sumRows(cost *int64) error {
	hasDamage := c.s.cfg.Damage.Segments()
	more, err := c.s.scanRows(&c.cursor, cost, func(r *row) {
		sums := c.s.sums[r.Loc.Segment]
		switch {
		case sums == nil:
			if _, exists := c.s.entry(r.Loc.Segment); !exists {
				c.s.reportDangling(r)
			}
		case !c.covers(r.Loc):
		default:
			sums.rows[classOf(&r.Entry)] += c.s.hashAt(transaction{r.id, r.Entry.Version}, r.Loc)
			if hasDamage[r.Loc.Segment] && c.s.cfg.Damage.Has(r.Loc.Segment, r.Loc.Offset) {
				c.checkRow(r, cost)
			}
		}
	})
	if err == nil && !more {
		c.stage = c.collect
	}
	return err
}

// covers reports whether a location belongs to the part of the log that the pass covers.
func (c *comparison) covers(loc segment.Loc) bool { return loc.Start().Less(segment.Pos(c.end)) }

// checkRow reads the record that a row points to.
func (c *comparison) checkRow(r *row, cost *int64) {
	*cost += lookupCost
	if !c.s.rowIsValid(&r.id, &r.Placed) {
		c.s.reportDangling(r)
	}
}

// collect is stage 3.
func (c *comparison) collect(cost *int64) error {
	for {
		number, length, ok := c.s.segmentFrom(c.at, c.end)
		if number != c.at.Segment || c.at.Offset == 0 { // This is the first step in the segment.
			if !ok || len(c.suspects) >= cmp.Or(c.s.cfg.MaxSuspects, DefaultSuspects) {
				c.beginClearing()
				return nil
			}
			if sums := c.s.sumsOf(number); !sums.differs(ordinary) && !sums.differs(tombstones) {
				c.at = scrub.Place{Segment: number + 1}
				continue
			}
			c.at, c.window = scrub.Place{Segment: number, Offset: segment.HeaderSize}, append(c.window, number)
		}
		c.at.Offset = c.walkHeaders(number, c.at.Offset, length, cost, c.addSuspect)
		if c.at.Offset >= length {
			c.at = scrub.Place{Segment: number + 1}
		}
		return nil
	}
}

func (c *comparison) addSuspect(h *segment.RecordHeader, loc segment.Loc) {
	if h.Kind != segment.Object || !c.s.sums[loc.Segment].differs(classOf(&h.Entry)) {
		return
	}
	c.suspects = append(c.suspects, suspect{
		key: c.keyOf(&h.ID, h.Version), segment: uint32(len(c.window) - 1), offset: loc.Offset, header: uint16(loc.HeaderLen), length: loc.Length,
		cleared: c.s.cfg.Source.Forgotten(&h.Record, loc) || c.s.cfg.Source.MayBeDestroyed(&h.Record),
	})
}

// keyOf returns a hash of a transaction. The hash starts with the first bits of the ID, so that a scan of the index
// visits the suspects in order, and finds them in the CPU's cache.
func (c *comparison) keyOf(id *foci.ID, v foci.Version) uint64 {
	const hashBits = 1<<48 - 1
	return binary.BigEndian.Uint64(id[:])&^hashBits | maphash.Comparable(c.s.seed, transaction{*id, v})&hashBits
}

func (c *comparison) locOf(s *suspect) segment.Loc {
	return segment.Loc{Segment: c.window[s.segment], Offset: s.offset, HeaderLen: uint32(s.header), Length: s.length}
}

func (c *comparison) beginClearing() {
	c.stage = nil
	if len(c.window) > 0 {
		slices.SortFunc(c.suspects, func(a, b suspect) int { return cmp.Compare(a.key, b.key) })
		c.stage = c.clear
	}
}

// clear is stage 4. It also checks each row that points into a segment of the suspects, but not to a suspect.
func (c *comparison) clear(cost *int64) error {
	more, err := c.s.scanRows(&c.cursor, cost, func(r *row) {
		key, hasRecord := c.keyOf(&r.id, r.Entry.Version), false
		i, _ := slices.BinarySearchFunc(c.suspects, key, func(s suspect, key uint64) int { return cmp.Compare(s.key, key) })
		for ; i < len(c.suspects) && c.suspects[i].key == key; i++ {
			c.suspects[i].cleared = true
			hasRecord = hasRecord || c.locOf(&c.suspects[i]) == r.Loc
		}
		if hasRecord || !c.covers(r.Loc) {
			return
		}
		if _, inWindow := slices.BinarySearch(c.window, r.Loc.Segment); inWindow && c.s.sums[r.Loc.Segment].differs(classOf(&r.Entry)) {
			c.checkRow(r, cost)
		}
	})
	if err == nil && !more {
		c.suspects = slices.DeleteFunc(c.suspects, func(s suspect) bool { return s.cleared })
		c.stage = c.lookUp
	}
	return err
}

// lookUp is stage 5.
func (c *comparison) lookUp(cost *int64) error {
	n := len(c.suspects)
	if n == 0 {
		c.window, c.stage = nil, c.collect
		return nil
	}
	loc := c.locOf(&c.suspects[n-1])
	c.suspects = c.suspects[:n-1]
	*cost += 2 * lookupCost
	h, err := c.s.readHeader(loc)
	if err != nil { // The record has been removed, or is damaged. The log phase reports damage.
		return nil
	}
	return c.s.lookUp(h, loc)
}
