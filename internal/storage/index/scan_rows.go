package index

import (
	"errors"
	"slices"

	"github.com/foci-store/foci"
)

// objectsPerScan is the number of objects that one call of [Index.ScanRows] reads.
const objectsPerScan = 1024

// ScanRows calls fn for the rows of a limited number of objects, starting at the given id. If more objects follow, next is
// the id at which the scan continues.
func (x *Index) ScanRows(from foci.ID, fn func(*foci.ID, *Placed)) (next foci.ID, more bool, err error) {
	objects := 0
	last := foci.ID(slices.Repeat([]byte{0xff}, len(from)))
	var failed error
	err = x.Objects(from, last, func(id foci.ID, s *Summary) bool {
		objects++
		switch {
		case objects > objectsPerScan:
			next, more = id, true
		case s.Total == 1:
			fn(&id, &s.Placed)
		default:
			failed = x.Versions(&id, foci.Version{}, func(p Placed) bool {
				fn(&id, &p)
				return true
			})
		}
		return failed == nil && !more
	})
	return next, more, errors.Join(err, failed)
}
