package backfill

import (
	"errors"
	"slices"

	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// describeRecords limits the staged rows of one step. The index's block cache must hold the object rows of a step.
const describeRecords = 4 * commitRecords

// describeAll replaces the staged rows by detail rows.
func (f *filler) describeAll() error {
	for after := (*index.Staged)(nil); ; {
		var staged []*index.Staged
		size := 0
		err := f.Reader.Index().StagedRows(after, func(s *index.Staged) bool {
			staged, size = append(staged, s), size+memoryOf(s)
			return len(staged) < describeRecords && size < stepBytes
		})
		if err != nil || len(staged) == 0 {
			return err
		}
		for some := range slices.Chunk(staged, commitRecords) {
			if err := f.describe(some); err != nil {
				return err
			}
		}
		after = staged[len(staged)-1]
	}
}

// describe commits the detail rows of the given staged rows, which must be in order.
func (f *filler) describe(staged []*index.Staged) error {
	indexed, err := f.stillIndexed(staged)
	if err != nil {
		return err
	}
	step, size := &commit.FillStep{Unstage: staged}, 0
	for _, s := range indexed {
		if s.LacksManifest() {
			if s, err = f.readManifest(s); err != nil {
				return err
			}
		}
		if s == nil {
			continue
		}
		step.Describe, size = append(step.Describe, s), size+memoryOf(s)
		if size >= stepBytes {
			if err := f.commit(&commit.FillStep{Describe: step.Describe}); err != nil {
				return err
			}
			step.Describe, size = nil, 0
		}
	}
	return f.commit(step)
}

// stillIndexed returns the staged records to which the index points. The committer repeats these lookups, and then
// finds their blocks in the cache.
func (f *filler) stillIndexed(staged []*index.Staged) (indexed []*index.Staged, err error) {
	rows, err := f.Reader.SortedLookup()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for _, s := range staged {
		if err := f.await(recordBytes); err != nil {
			return nil, err
		}
		at, _, found, err := rows.Locate(&s.ID, s.Version)
		if err != nil {
			return nil, err
		}
		if found && at.Loc == s.Loc {
			indexed = append(indexed, s)
		}
	}
	return indexed, nil
}

// readManifest reads a staged record from the log. It returns nil if the record has moved or is damaged. The move or the
// repair then writes the record's rows.
func (f *filler) readManifest(s *index.Staged) (*index.Staged, error) {
	if err := f.await(int64(s.Loc.Space())); err != nil {
		return nil, err
	}
	h, err := f.Reader.Read(&s.ID, s.Loc, nil)
	switch {
	case errors.Is(err, segment.ErrRemoved), reader.ShowsDamage(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &index.Staged{Record: h.Record, Loc: s.Loc}, nil
}
