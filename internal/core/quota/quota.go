// Package quota decides whether a replica accepts a write to a bucket that has a quota.
//
// For each record, the caller does the following, in order:
//
//  1. Accept the record if it is [Exempt].
//  2. Compute the record's [Cost] from the replica's state of the object.
//  3. Pass the cost and an estimate of the bucket's usage to [Limit.Check].
//  4. Accept a refused record anyway if the replica already has it.
//  5. After [ErrOutdated], refresh the estimate, and repeat steps 2 to 4 with [Write.HasWaited].
//
// The quota of a prefix uses an [Account] for step 3.
//
// Two rules give a client a definite and current result:
//
//   - Replicas estimate the usage separately, so they can disagree near the limit. If any replica stores a record, the
//     writer makes the other replicas accept it; see [Write.IsAdmitted].
//   - A write is refused only on the basis of usage figures that were collected after the write arrived. A backend does
//     not report its usage until it has stored the pending records for which [MayFree] is true. A delete is
//     acknowledged before its last replica has stored it, so the figures could otherwise miss an acknowledged delete.
package quota

import (
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Limit is the quota of a bucket. A zero field means no limit.
type Limit struct{ Bytes, Objects int64 }

// Exempt reports whether a record must be accepted whatever the bucket's usage.
func Exempt(s *wire.Store) bool {
	if s.Repair || s.Inherited || s.Access >= wire.AccessAccepted || rights.IsReserved(s.Record.Name.Bucket) {
		return true
	}
	effect := s.Effect()
	return effect != record.Adds && effect != record.Replaces
}

// MayFree reports whether a record may be part of a client's delete. That includes [record.Restates], because deleting
// the current version makes an older version current again.
func MayFree(s *wire.Store) bool {
	effect := s.Effect()
	return !s.Repair && (effect == record.Deletes || effect == record.Restates)
}

// Cost returns how a record that is not exempt changes the usage of its bucket. The state argument
// describes the record's object. The cost does not move a replaced version from Objects to Versions,
// because a quota applies to the sum of both.
func Cost(r *record.Record, state *record.ReplicaState) (cost record.Usage) {
	size := int64(min(r.Size, maxSize))
	if r.Op == record.OpChunk {
		return record.Usage{ChunkBytes: size}
	}
	if r.Manifest {
		cost.HeadBytes = size
	}
	switch {
	case state.Exists() && r.Op == record.OpAppend:
		cost.Bytes = size
	case state.Exists() && r.Effect() == record.Replaces:
		cost.Bytes = max(0, size-int64(min(state.Size, maxSize))) // a smaller object frees space only after the write has succeeded
	default:
		cost.Objects, cost.Bytes = 1, size
	}
	return cost
}

// maxSize caps the size that a record claims, so that sums do not overflow.
const maxSize = 1 << 56

// ErrOutdated means that a write must wait for a refresh that begins after this error.
var ErrOutdated = errors.New("the usage must be refreshed")

// Write describes a record that is not exempt.
type Write struct {
	Backend foci.BackendID
	Bucket  string
	Cost    record.Usage
	// IsCopy reports that some of the record's chunks belong to another object, and so may not have counted as an upload.
	IsCopy bool
	// IsFirst reports that the backend has no object of the bucket, so the bucket may just have been removed.
	IsFirst bool
	// IsAdmitted is the value of [wire.Store.Admitted]. Such a write counts towards a quota, but is never refused.
	IsAdmitted bool
	// HasWaited reports that the write has already got [ErrOutdated].
	HasWaited bool
}

// Check returns an error if a write would take its bucket above the limit. A write that adds nothing is always accepted.
// The first error is [ErrOutdated], because deletes may have made room. After the wait, the error has the kind TooLarge
// and the cause [foci.ErrQuotaExceeded].
func (l Limit) Check(used record.Usage, w Write) error {
	switch err := l.check("bucket "+w.Bucket, "foci bucket set", used, w.Cost); {
	case err == nil, w.IsAdmitted:
		return nil
	case !w.HasWaited:
		return ErrOutdated
	default:
		return err
	}
}

// check returns an error if cost would exceed the limit of the subject argument, which is a bucket or a prefix. The
// command argument names the command that raises that limit.
func (l Limit) check(subject, command string, used, cost record.Usage) error {
	objects, bytes := used.Objects+used.Versions, used.Bytes+used.VersionBytes
	// The chunks that a manifest record lists already count as an upload. Ignore the other uploads as well, so
	// that one of several competing uploads can complete.
	if cost.HeadBytes == 0 {
		bytes += used.UploadBytes()
	}
	switch added := cost.Bytes + cost.ChunkBytes; {
	case l.Objects > 0 && cost.Objects > 0 && objects+cost.Objects > l.Objects:
		return refusal(fmt.Sprintf("%s has reached its quota of %d objects: it has %d objects and versions", subject, l.Objects, objects),
			"delete objects or old versions", command)
	case l.Bytes > 0 && added > 0 && bytes+added > l.Bytes:
		msg := fmt.Sprintf("%s would exceed its quota of %v: it uses %v", subject, report.FormatSize(l.Bytes), report.FormatSize(bytes))
		if cost.ChunkBytes == 0 { // Only the client knows the size of the upload to which a chunk belongs.
			msg += fmt.Sprintf(", and the write adds %v", report.FormatSize(added))
		} else {
			msg += ", including unfinished uploads"
		}
		return refusal(msg, "delete objects or old versions, free unfinished uploads with foci gc --abort-uploads", command)
	}
	return nil
}

func refusal(msg, fix, command string) error {
	return &foci.Error{Kind: foci.TooLarge, Msg: msg, Fix: fix + ", or raise the quota", Command: command, Err: foci.Cause(wire.OverQuota(msg))}
}
