package damage

import (
	"cmp"
	"slices"
	"sync"

	"github.com/foci-store/foci"
)

// MaxListed is the maximum number of records in a list.
const MaxListed = 1024

// Record identifies a damaged record. If its header is damaged, only its location is known.
type Record struct {
	Segment uint64
	Offset  uint32       // offset of the record's header; 0 if the whole segment is unreadable
	End     uint32       // end offset of the damaged range or of the record; 0 if unknown
	ID      foci.ID      // zero: unknown
	Version foci.Version // zero: unknown
	Seen    int64        // when the damage was first found, in nanoseconds since 1970

	dismissed bool // dismissed is set by [List.Dismiss].
}

// at compares the record's location with the given location, for sorting.
func (r *Record) at(segment uint64, offset uint32) int {
	return cmp.Or(cmp.Compare(r.Segment, segment), cmp.Compare(r.Offset, offset))
}

// holds reports whether the given location is at or inside the record.
func (r *Record) holds(segment uint64, offset uint32) bool {
	return r.Segment == segment && (r.Offset == 0 || r.Offset == offset || r.Offset < offset && offset < r.End)
}

// Overlaps reports whether the record or range shares a byte with the range [from, to) of a segment.
func (r *Record) Overlaps(segment uint64, from, to uint32) bool {
	return r.holds(segment, from) || r.Segment == segment && from < r.Offset && r.Offset < to
}

// List holds a backend's damaged records, sorted by location. The zero value is an empty list.
type List struct {
	mu      sync.Mutex // guards the fields below
	records []Record   // in the order of the log
	over    uint64
}

// Add adds a record and reports whether it is new. If the record is already listed, its entry keeps the time in the
// Seen field, and gains an id and version if it had none. If the list is full, the record is only counted.
func (l *List) Add(r Record) (added bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.add(r)
}

// Report is like [List.Add] for damage that a read has found. Reads may find the same record many times, so Report
// stops counting once the list has overflowed.
func (l *List) Report(r Record) (added bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over > 0 && l.isFull() {
		return false
	}
	return l.add(r)
}

func (l *List) add(r Record) bool {
	if i, found := l.find(r.Segment, r.Offset); found {
		l.merge(&l.records[i], r)
		return false
	}
	if len(l.records) >= MaxListed {
		l.over++ // This counts either r or the dismissed record that makes room for r.
		at := slices.IndexFunc(l.records, isDismissed)
		if at < 0 {
			return true
		}
		l.records = slices.Delete(l.records, at, at+1)
	}
	i, _ := l.find(r.Segment, r.Offset)
	l.records = slices.Insert(l.records, i, r)
	return true
}

// merge combines two findings at one location. If one finding is a record and the other is a longer damaged range, the
// rest of the range gets its own entry. The rest may hold more records, so it must stay listed when the first record is
// repaired.
func (l *List) merge(old *Record, r Record) {
	if old.ID == (foci.ID{}) {
		old.ID, old.Version = r.ID, r.Version
	}
	rest := Record{Segment: r.Segment, Offset: min(old.End, r.End), End: max(old.End, r.End), Seen: r.Seen}
	if old.ID != (foci.ID{}) && old.Offset < rest.Offset && rest.Offset < rest.End {
		old.End = rest.Offset
		l.add(rest)
	}
}

func isDismissed(r Record) bool { return r.dismissed }

// Dismiss stops reporting the record at a location, because the record belongs to deleted data and cannot be repaired.
// The list still knows the record, so that the scrub neither reports it again nor mistakes it for index damage. The
// encoding of the list omits the dismissal.
func (l *List) Dismiss(segment uint64, offset uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, found := l.find(segment, offset); found {
		l.records[i].dismissed = true
	}
}

// IsDismissed reports whether [List.Dismiss] has dismissed the record at a location.
func (l *List) IsDismissed(segment uint64, offset uint32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, found := l.find(segment, offset)
	return found && l.records[i].dismissed
}

func (l *List) find(segment uint64, offset uint32) (int, bool) {
	return slices.BinarySearchFunc(l.records, 0, func(r Record, _ int) int { return r.at(segment, offset) })
}

// Replace replaces the entries in the range [from, to) of a segment with the given records. It
// returns the records that were not listed before.
func (l *List) Replace(segment uint64, from, to uint32, bad []Record) (added []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = slices.DeleteFunc(l.records, func(r Record) bool {
		return r.Segment == segment && r.Offset >= from && r.Offset < to &&
			!slices.ContainsFunc(bad, func(b Record) bool { return b.holds(segment, r.Offset) })
	})
	for i := range bad {
		if l.add(bad[i]) {
			added = append(added, bad[i])
		}
	}
	return added
}

// Forget drops the records of a segment that has been removed.
func (l *List) Forget(segment uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = slices.DeleteFunc(l.records, func(r Record) bool { return r.Segment == segment })
}

// Repaired removes the record at a location after it has been repaired, or when the index no longer refers to it.
func (l *List) Repaired(segment uint64, offset uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, found := l.find(segment, offset); found {
		l.records = slices.Delete(l.records, i, i+1)
	}
}

// ForgetNameless removes the damaged ranges that have no known transaction. Call it after all index rows have been
// checked. For each row that points into such a range, that check adds the row's transaction to the list. If the list
// has overflowed, the ranges stay, because they are the only trace of the unlisted records.
func (l *List) ForgetNameless() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over == 0 {
		l.records = slices.DeleteFunc(l.records, func(r Record) bool { return r.ID == foci.ID{} && r.Offset > 0 })
	}
}

// Searched removes the ranges without a known transaction that lie within the given range. Call it after every record in that
// range has been listed or repaired.
func (l *List) Searched(searched Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = slices.DeleteFunc(l.records, func(r Record) bool {
		return r.ID == foci.ID{} && searched.holds(r.Segment, r.Offset) && (searched.Offset == 0 || r.End <= searched.End)
	})
}

// IsFull reports whether the list is full. A full list counts further records, but does not store them.
func (l *List) IsFull() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isFull()
}

func (l *List) isFull() bool {
	return len(l.records) >= MaxListed && !slices.ContainsFunc(l.records, isDismissed)
}

// Has reports whether the given location is at or inside a listed record or range, even a dismissed one.
func (l *List) Has(segment uint64, offset uint32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.records, func(r Record) bool { return r.holds(segment, offset) })
}

// Segments returns the segments that have a listed record or range, even a dismissed one.
func (l *List) Segments() map[uint64]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	numbers := map[uint64]bool{}
	for i := range l.records {
		numbers[l.records[i].Segment] = true
	}
	return numbers
}

// Recount resets the count of unlisted records. Call it before a new scrub pass.
func (l *List) Recount() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over = 0
}

// All returns the listed records in the order of the log, and how many more were found. It omits dismissed records.
func (l *List) All() (listed []Record, over uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.records), isDismissed), l.over
}

// Count returns the number of damaged records, including those that did not fit in the list. It omits dismissed records.
func (l *List) Count() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.over
	for i := range l.records {
		if !l.records[i].dismissed {
			n++
		}
	}
	return n
}

// Restore adds previously saved records to the list. Records that are already listed are kept.
func (l *List) Restore(listed []Record, over uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range listed {
		l.add(listed[i])
	}
	l.over += over
}
