// Package witness decides when a gateway may use a user's record or a bucket's setting although the record's token
// range has no quorum.
//
// One replica of a record proves nothing, because it may have missed a write. Each such record therefore has a *witness*: an
// empty object elsewhere on the ring, whose version is the newest version of the record. The callers take these steps:
//
//  1. Before a replica stores a record for which [Of] reports true, the replica stores the witness's [Put] for the
//     record's version on a quorum.
//  2. A gateway stores the witnesses of all older records before it uses any witness.
//  3. If a read finds no quorum, the gateway reads one replica of the record and a quorum of the witness, and calls [Confirms].
//  4. When no replica has any version of a record, and its witness is older than [Grace], a gateway stores the [Removal].
//
// The invariant is that a witness is never older than an acknowledged write of its record. The highest version of an
// object wins, so concurrent and repeated writes need no coordination. A crash between storing the witness and storing
// the record is safe: the witness is then newer than every replica, and so confirms no replica's record.
//
// The package has no state, goroutines or locks.
package witness

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Grace is how long a witness without a record is kept. An older witness cannot belong to a write in progress.
const Grace = 24 * time.Hour

// Of returns the name of a record's witness, and reports whether the record has a witness.
func Of(n foci.Name) (foci.Name, bool) {
	if !reserved.KindOf(n).Has(reserved.Witnessed) {
		return foci.Name{}, false
	}
	w := reserved.Name(reserved.Witnesses, n.Key)
	return w, w.Validate() == nil
}

// Put returns the transaction that raises the witness w to version v. Even a remove of the record stores the witness
// with a put. If the witness were a tombstone, it could be destroyed even though the remove had failed, and the record
// would then count as absent.
func Put(w foci.Name, v foci.Version) record.Record { return transaction(w, record.OpPut, v) }

// Removal returns the transaction that removes version v of the witness w. Its version is only just above v, so that it
// cannot hide the witness of a concurrent write.
func Removal(w foci.Name, v foci.Version) record.Record {
	v.Time++
	return transaction(w, record.OpRemove, v)
}

func transaction(n foci.Name, op record.Op, v foci.Version) record.Record {
	r := record.Record{Entry: record.Entry{Op: op, Version: v}, ID: foci.ObjectID(n), Name: n}
	r.Seal()
	return r
}

// Confirms reports whether one replica of a record has missed no acknowledged write, given a quorum's state of the witness.
func Confirms(witness, replica *record.ReplicaState) bool {
	if !witness.Exists() {
		return !replica.Exists()
	}
	// The newest version must be the base, because a replica can have an append and lack an earlier write.
	return replica.Base == witness.Base && replica.Newest == witness.Base
}
