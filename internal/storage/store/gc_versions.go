package store

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
)

// LacksVersions reports for each version ID whether the version is erased or unknown on this backend. It reads only the
// index. The second half of each object's ID is ignored. If the refuse argument is true, LacksVersions first raises the
// watermark, so that a missing version cannot arrive later.
//
// Kinds of errors: Busy, ReadOnly, NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) LacksVersions(all []wire.Tombstone, refuse bool) ([]bool, error) {
	isAbove := func(t wire.Tombstone) bool { return g.reader.Visible().Watermark(t.Object).Version.Less(t.Version) }
	if refuse && slices.ContainsFunc(all, isAbove) {
		ids, newest := objectsOf(all)
		from, to := g.rangeToRaise(ids)
		if err := g.watermarks.Raise(from, to, newest); err != nil {
			return nil, err
		}
	}
	if err := g.reader.Enter(); err != nil {
		return nil, err
	}
	defer g.reader.Leave()
	lacks := make([]bool, len(all))
	for i := range all {
		has, err := g.hasVersion(all[i].Object, all[i].Version)
		if err != nil {
			return nil, err
		}
		lacks[i] = !has
	}
	return lacks, nil
}

// hasVersion reports whether a version is listed, is current, or may be a version whose Keep fact the backend has missed.
func (g *Garbage) hasVersion(prefix foci.ID, v foci.Version) (has bool, err error) {
	row, err := g.reader.Index().SetRow(&prefix, v) // The first half of the ID is enough, because index keys hold an even shorter prefix.
	if err != nil || row != (versionset.Row{}) {
		return !row.Erased, err
	}
	first, last := prefix, prefix
	for i := sha256.Size; i < len(prefix); i++ {
		first[i], last[i] = 0, 0xff
	}
	failed := g.reader.Index().Objects(first, last, func(id foci.ID, s *index.Summary) bool {
		for _, candidate := range []foci.Version{s.ReplicaState.Base, v} {
			at, _, found, failed := g.reader.Locate(&id, candidate)
			has, err = has || found && index.HoldsVersion(&at, v) && s.Versions.Floor.Less(v), cmp.Or(err, failed)
		}
		return true
	})
	return has, cmp.Or(failed, err)
}
