package client

import (
	"context"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Condition is a precondition for a write, which turns the write into a compare-and-set (also known
// as compare-and-swap, CAS). The zero value makes the write unconditional.
type Condition struct {
	// IfAbsent requires that the object does not exist.
	IfAbsent bool
	// IfVersion requires that the object has this version, taken from an [Info] or from the
	// [Result] of a write. An object with appends matches no version, unless the appends were
	// conditional.
	IfVersion foci.Version
	// Fence requires that the object has seen no greater token of the same lock. It may be combined
	// with IfAbsent or IfVersion.
	Fence Fence
}

func (c *Condition) toInternal() paxos.Condition {
	return paxos.Condition{Absent: c.IfAbsent, Version: c.IfVersion, Fence: c.Fence.toInternal()}
}

// AppendIf is a conditional [Session.Append]. It fails as a conditional [Session.Put] does.
// AppendIf rewrites the whole content as one record, so that a version identifies the content
// again. It therefore fails with TooLarge if the result exceeds 4 MiB or the object is stored in
// chunks, unless the bucket is versioned.
func (s *Session) AppendIf(ctx context.Context, n foci.Name, r io.Reader, size int64, c Condition) (Result, error) {
	return s.write(ctx, &change{op: record.OpAppend, name: n, content: r, size: size, condition: c.toInternal()})
}

// RemoveIf is a conditional [Session.Remove]. It fails as a conditional [Session.Put] does, and
// with Invalid if c.IfAbsent is set.
func (s *Session) RemoveIf(ctx context.Context, n foci.Name, c Condition) (foci.Version, error) {
	res, err := s.Delete(ctx, n, c)
	return res.Version, err
}
