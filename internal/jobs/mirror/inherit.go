package mirror

import (
	"time"
)

// A mirror changes only its own copies. It can take ownership of data that it did not write in three ways:
//
//  1. A failback has fetched the data, or has found it in the source.
//  2. The mirror was added with [Spec.Inherit], and the data equals something that the source had at that time. In an S3
//     store, it is also enough that an import has brought the data into the source.
//  3. An administrator has chosen to overwrite the data; see [Spec.Overwrite].
//
// In the first two cases the source has the same content, and the ledger records that fact. In the second case the data
// is only *adopted*: the destination's data may be the original, and the source's data only a copy of it. The mirror
// replaces or hides adopted data, but neither deletes it nor weakens its lock. A failback ends this protection, because
// a failback declares that the source holds the original data.

// fixNotOwn is the remedy for a key whose destination has other data.
const fixNotOwn = "fetch the destination's changes with foci mirror failback, or replace them with foci mirror resync --overwrite"

// inherits takes the time at which the source's content was written. It reports whether the mirror takes ownership of
// equal content at the destination.
func (s *Spec) inherits(written int64) bool { return s.Inherit && written < s.Created.UnixNano() }

// sparesAdopted reports whether the mirror must keep adopted data and its locks.
func (s *Spec) sparesAdopted() bool { return s.failback.Began.IsZero() }

// mayHaveInherited reports whether the mirror may own data that it did not write.
func (s *Spec) mayHaveInherited() bool {
	return s.Inherit || !s.failback.Began.IsZero() || !s.Overwrite.IsZero()
}

// replaces reports whether the source's content may replace data that was written to the destination at the given time.
func (s *Spec) replaces(written int64) bool { return time.Unix(0, written).Before(s.Overwrite) }

// claims is like replaces, and also allows the mirror to hide or delete the data. It is false for data that was written
// before the mirror was added.
func (s *Spec) claims(written int64) bool {
	return s.replaces(written) && time.Unix(0, written).After(s.Created)
}
