package client

import (
	"context"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Condition is what an object must be for a change to be made. The zero value is none.
type Condition struct {
	// IfAbsent: there is no such object.
	IfAbsent bool
	// IfVersion: the object is of this version, that of an [Info] or of the [Result] of a change.
	// An object with appends is of no version, but for appends that were made under a condition.
	IfVersion foci.Version
	// Fence: the object has seen no greater token of this lock. It goes together with the others.
	Fence Fence
}

func (c *Condition) judged() paxos.Condition {
	return paxos.Condition{Absent: c.IfAbsent, Version: c.IfVersion, Fence: c.Fence.judged()}
}

// AppendIf is [Session.Append] under a condition, and fails as a Put with one does. The whole
// content becomes one record, so that it has a version again: it fails with TooLarge if that
// is over 4 MiB, or in chunks.
func (s *Session) AppendIf(ctx context.Context, n foci.Name, r io.Reader, size int64, c Condition) (Result, error) {
	return s.write(ctx, &change{op: record.OpAppend, name: n, from: r, size: size, when: c.judged()})
}

// RemoveIf is [Session.Remove] under a condition, and fails as a Put with one does.
func (s *Session) RemoveIf(ctx context.Context, n foci.Name, c Condition) (foci.Version, error) {
	if c.IfAbsent {
		return foci.Version{}, about("remove", n, foci.Errorf(foci.Invalid, "an object that is absent cannot be removed"))
	}
	res, err := s.write(ctx, &change{op: record.OpRemove, name: n, when: c.judged()})
	return res.Version, err
}
