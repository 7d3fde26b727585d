package importer

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mirrorplan"
)

// The source may be the destination of a mirror of the bucket in Foci. Its versions are then copies of the versions in
// Foci, and an import must not add them again. Each such copy names its original in a [mirrorplan.Stamp].

// stampOf returns the stamp of a version that a mirror has written, or nil.
func (k *keySync) stampOf(ctx context.Context, e *entry) (*mirrorplan.Stamp, error) {
	header, err := k.original(e).head(ctx, 0)
	if isOutage(err) || errors.Is(err, errChanged) || ctx.Err() != nil {
		return nil, cmp.Or(err, context.Cause(ctx))
	}
	if err != nil { // The version cannot be read, and the attempt to copy it reports the reason.
		return nil, nil
	}
	return mirrorplan.StampOf(header.Get("X-Amz-Meta-"+mirrorplan.StampName), k.key, e.size, mirrorplan.ContentETag(e.etag, header.Get(sseHeader))), nil
}

// decideObject is like [planner.object], but never lets a mirror's copy replace the Foci object from which it was made,
// or a later write.
func (k *keySync) decideObject(ctx context.Context, e *entry, h *held) (action, error) {
	decision := k.planner(k.readAt).object(e, h)
	if decision == refreshObject || h == nil || h.tombstone || h.ours {
		return decision, nil
	}
	switch stamp, err := k.stampOf(ctx, e); {
	case err != nil || stamp == nil:
		return decision, err
	case stamp.Version == h.cursor && e.size == h.size:
		return refreshObject, nil
	case stamp.Version.Less(h.cursor) && !k.Overwrite:
		return keepObject, nil
	}
	return decision, nil
}

// skipMirrored sets [entry.mirrorOf] in each source entry that is a mirror's copy of a version in Foci. It leaves out
// the delete markers and the repeated copies that a mirror has added. Both lists are ordered oldest first.
func (k *keySync) skipMirrored(ctx context.Context, source []entry) ([]entry, error) {
	pl, _ := match(source, k.have)
	if !slices.ContainsFunc(pl.steps, func(s step) bool { return s.copy == nil }) || !mayHaveCopies(pl.steps, k.have) {
		return source, nil
	}
	f := mirrorplan.Failback{Source: make([]mirrorplan.Local, len(k.have))}
	index := make(map[foci.Version]int, len(k.have))
	for j, h := range k.have {
		f.Source[j], index[h.cursor] = mirrorplan.Local{ID: h.cursor, Marker: h.marker, Arrived: true}, j
	}
	for _, s := range pl.steps {
		c := mirrorplan.Remote{Marker: s.marker, Holds: -1, Written: s.time}
		if s.copy != nil {
			c.Holds = index[s.copy.cursor]
		} else if !s.marker {
			stamp, err := k.stampOf(ctx, s.entry)
			if err != nil {
				return nil, err
			}
			if j, ok := heldBy(stamp, index); ok && k.have[j].size == s.size && !k.have[j].marker {
				c.Holds, c.Own, c.High = j, true, stamp.High
			}
		}
		f.Copies = append(f.Copies, c)
	}
	if !slices.ContainsFunc(f.Copies, func(c mirrorplan.Remote) bool { return c.Own }) {
		return source, nil
	}
	k.reportOnce(Note, "a mirror has copied versions of this bucket to the source, and the import skips those versions; "+
		"use foci mirror failback to fetch deletions too, and to continue that mirror")
	return neededOf(pl.steps, &f), nil
}

// mayHaveCopies reports whether Foci has content that was not imported from any of the source's versions.
func mayHaveCopies(steps []step, have []held) bool {
	imported := make(map[*held]bool, len(steps))
	for _, s := range steps {
		imported[s.copy] = true
	}
	for j := range have {
		if !have[j].marker && !imported[&have[j]] {
			return true
		}
	}
	return false
}

func heldBy(stamp *mirrorplan.Stamp, index map[foci.Version]int) (int, bool) {
	if stamp == nil {
		return 0, false
	}
	j, ok := index[stamp.Version]
	return j, ok
}

// neededOf returns three kinds of entries: the entries that a failback would fetch, the entries that an import has
// copied, and the mirror's first copy of each other version in Foci.
func neededOf(steps []step, f *mirrorplan.Failback) (needed []entry) {
	plan := f.Plan()
	keep := make([]bool, len(steps))
	for _, fetch := range plan.Fetches {
		keep[fetch.Copy] = true
	}
	seen := make([]bool, len(f.Source))
	for _, p := range plan.Pairs {
		if s := &steps[p.Copy]; s.copy == nil && !seen[p.Source] {
			s.mirrorOf, keep[p.Copy] = f.Source[p.Source].ID, true
		}
		seen[p.Source] = true
	}
	for i, s := range steps {
		if keep[i] || s.copy != nil {
			needed = append(needed, *s.entry)
		}
	}
	return needed
}

// matchMirrored pairs the copies that a mirror has made with their originals, and returns the indexes of those originals.
func matchMirrored(steps []step, have []held) map[int]bool {
	var index map[foci.Version]int
	originals := map[int]bool{}
	for i := range steps {
		s := &steps[i]
		if s.mirrorOf.IsZero() {
			continue
		}
		if index == nil {
			index = make(map[foci.Version]int, len(have))
			for j := range have {
				index[have[j].cursor] = j
			}
		}
		j := index[s.mirrorOf]
		s.copy, originals[j] = &have[j], true
	}
	return originals
}
