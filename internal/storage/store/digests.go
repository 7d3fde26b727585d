package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/sums"
)

// scanStates is like [reads.API.Scan], but it reports each object's set of groups and leaves out the
// watermarks.
func (b *Backend) scanStates(from, to foci.ID, yield func(foci.ID, uint32, *record.ReplicaState) bool) error {
	if err := b.reader.Enter(); err != nil {
		return err
	}
	defer b.reader.Leave()
	var state record.ReplicaState
	return b.reader.Index().Objects(from, to, func(id foci.ID, s *index.Summary) bool {
		state = s.DigestState()
		return yield(id, s.Set, &state)
	})
}

// Sums returns the digest sums of the objects and chunks in one set of groups. Set 0 is the
// default.
func (b *Backend) Sums(set uint32) *sums.Keeper { return b.sums.Of(set) }
