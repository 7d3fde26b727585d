package backup

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// partSaver brings one part of the ring up to date; see the package comment.
type partSaver struct {
	saver
	part *partEditor
	// onlyLocks leaves all entries as they are, except those of lock records.
	onlyLocks bool
	object    entryWriter
}

func (s *partSaver) run(ctx context.Context, tokenRange ring.TokenRange) error {
	rest := s.part.Entries
	for first := tokenRange.First; ; {
		span, _ := s.peer.Layout().Ring.Alike(first).Within(tokenRange)
		n := 0
		for n < len(rest) && rest[n].Key.Prefix() <= span.Last {
			n++
		}
		if err := s.saveRanges(ctx, s.differing(ctx, span, rest[:n], s.isDue), rest[:n]); err != nil {
			return err
		}
		if span.Last == tokenRange.Last {
			return s.part.flush(ctx)
		}
		first, rest = span.Last+1, rest[n:]
	}
}

func (s *partSaver) isDue(e *repo.Entry) bool { return !s.onlyLocks && s.part.isDue(e) }

// change is an object whose entry must be replaced.
type change struct {
	wire.ObjectSum
	old *repo.Entry // old is nil for a new object.
}

// saveRanges lists ascending token ranges and saves their changes. The entries argument may include catalog entries
// outside those ranges.
func (s *partSaver) saveRanges(ctx context.Context, ranges []ring.TokenRange, entries []repo.Entry) error {
	for after := (foci.ID{}); len(ranges) > 0; {
		var p statePage
		err := s.read(ctx, func() string { return "object list starting at ID " + hex(ranges[0].First) }, func() (err error) {
			p, err = s.states(ctx, ranges, after)
			return err
		})
		if err != nil {
			return err
		}
		n, found := repo.Search(entries, repo.KeyOf(p.through))
		if found {
			n++
		}
		if err := s.saveChanges(ctx, s.changesOf(p.states, ranges, entries[:n])); err != nil {
			return err
		}
		ranges, entries, after = p.rest(ranges), entries[n:], p.through
	}
	return nil
}

// changesOf compares a complete listing of token ranges with the given catalog entries, and deletes the entries of the
// objects that are gone.
func (s *partSaver) changesOf(states []wire.ObjectSum, ranges []ring.TokenRange, entries []repo.Entry) (changes []change) {
	for len(states) > 0 || len(entries) > 0 {
		order := len(entries) - len(states)
		if len(states) > 0 && len(entries) > 0 {
			order = repo.KeyOf(states[0].ID).Compare(entries[0].Key)
		}
		switch {
		case order < 0:
			changes, states = append(changes, change{states[0], nil}), states[1:]
		case order == 0:
			if e := &entries[0]; e.Sum != states[0].Sum || e.Sum == unknownSum || s.isDue(e) {
				changes = append(changes, change{states[0], e})
			}
			states, entries = states[1:], entries[1:]
		default:
			at := entries[0].Key.Prefix()
			for len(ranges) > 0 && ranges[0].Last < at {
				ranges = ranges[1:]
			}
			if len(ranges) > 0 && ranges[0].First <= at && !s.onlyLocks {
				s.part.Delete(entries[0].Key)
			}
			entries = entries[1:]
		}
	}
	return changes
}

// saveChanges reads the objects of the latest listing and replaces their entries.
func (s *partSaver) saveChanges(ctx context.Context, changes []change) (err error) {
	listed := s.switches
	ids := make([]foci.ID, len(changes))
	for i := range changes {
		ids[i] = changes[i].ID
	}
	if s.onlyLocks || len(s.part.backup.buckets) > 0 || len(fileSystems(s.peer.Layout())) > 0 {
		if ids, err = s.withoutOmitted(ctx, ids); err != nil {
			return err
		}
	}
	var logs []log
	for _, c := range changes {
		s.object.begin(s.part, c.old)
		if len(ids) > 0 && ids[0] == c.ID {
			if len(logs) == 0 {
				if logs, err = s.readLogs(ctx, ids[:min(len(ids), batchSize)]); err != nil {
					return err
				}
			}
			if l := &logs[0]; len(l.records) == 0 || !s.omits(l.records[0].Name) {
				err = s.log(ctx, l)
			}
			ids, logs = ids[1:], logs[1:]
		}
		if err != nil {
			return err
		}
		e := s.object.finish(repo.KeyOf(c.ID), c.Sum)
		if s.switches != listed { // Other replicas may lack a write that was listed but not yet acknowledged.
			e.Sum = unknownSum
		}
		if s.onlyLocks && e.Kind != repo.Lock || c.old != nil && sameEntry(c.old, &e) {
			continue
		}
		s.part.Set(e)
		if err := s.part.flushIfLarge(ctx); err != nil {
			return err
		}
	}
	return nil
}

func sameEntry(a, b *repo.Entry) bool {
	return a.Sum == b.Sum && a.Kind == b.Kind && a.Recheck == b.Recheck && slices.Equal(a.Pieces, b.Pieces)
}
