package backup

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// versionedLog follows the records of one object during a restore.
//
// A backup reads an object's log while the object changes, so it may hold only part of a change:
//
//   - a Keep fact without its record, because the version was deleted before the record was read;
//   - the erasure of the current version, without the record that replaces that version;
//   - an imported record, which holds a version's new metadata, without its Keep fact.
//
// The loader completes these changes after it has stored the object's records.
type versionedLog struct {
	id   foci.ID
	name foci.Name

	current foci.Version                  // ID of the newest version
	saved   map[foci.Version]bool         // the records that hold versions; nil until there is a versioned record
	awaited map[foci.Version]foci.Version // maps a record that a Keep fact names, and that has not been read yet, to its version ID
	erased  []record.Erasure
	keeps   []record.Keep // the facts for imported records
}

// add notes the object's next record, and reports whether to store the record. It leaves out an
// unversioned record above a versioned record, because such a record never took effect.
func (v *versionedLog) add(r *record.Record) (store bool) {
	if !r.Op.IsVersioned() && !r.Op.IsFact() {
		return len(v.saved) == 0
	}
	if v.saved == nil {
		v.saved, v.awaited = map[foci.Version]bool{}, map[foci.Version]foci.Version{}
	}
	for _, fact := range r.Facts() {
		v.add(&fact)
	}
	switch r.Op { // the archive has validated the record, so decoding cannot fail
	case record.OpKeep:
		if k, _ := record.KeepOf(r.Meta); !v.saved[k.At] {
			v.awaited[k.At] = k.ID
		}
	case record.OpErase:
		e, _ := record.ErasureOf(r.Meta)
		v.erased = append(v.erased, e)
	default:
		h, _ := record.VersionHeaderOf(r.Meta)
		if _, named := v.awaited[r.Version]; h.Imported && !named {
			v.keeps = append(v.keeps, record.Keep{ID: h.ID, At: r.Version})
		}
		v.current, v.saved[r.Version] = h.ID, true
		delete(v.awaited, r.Version)
	}
	return true
}

// unfinished returns the versions that are named in a fact but may have no record. It also reports whether the current
// version is erased.
func (v *versionedLog) unfinished() (doubtful []foci.Version, currentErased bool) {
	isErased := erasureSet(v.erased)
	for _, id := range v.awaited {
		if !isErased(id) && id != v.current {
			doubtful = append(doubtful, id)
		}
	}
	slices.SortFunc(doubtful, foci.Version.Compare)
	return slices.Compact(doubtful), !v.current.IsZero() && isErased(v.current)
}

// completeObject completes the partly saved changes of the object that was stored last; see [versionedLog].
func (l *loader) completeObject() error {
	v := &l.object
	doubtful, currentErased := v.unfinished()
	if len(doubtful) == 0 && !currentErased && len(v.keeps) == 0 {
		return nil
	}
	if l.storing.Wait(); l.ctx.Err() != nil {
		return context.Cause(l.ctx)
	}
	err := l.retry(l.ctx, v.name.String, func(int) error {
		for _, k := range v.keeps {
			fact := k.Record(v.id, v.name)
			if err := l.writeRecord(&fact, nil); err != nil {
				return err
			}
		}
		for _, id := range doubtful {
			if err := l.deleteIfMissing(v.name, id); err != nil {
				return err
			}
		}
		_, err := runOn(l, v.name, func(cfg quorum.Config) *versioning.Machine[versioning.Current] {
			return versioning.NewSettle(cfg, v.name)
		})
		return err
	})
	return l.failures.tolerate(err)
}

// deleteIfMissing deletes a version whose record is not in the backup. The version was deleted
// while the backup ran.
func (l *loader) deleteIfMissing(n foci.Name, id foci.Version) error {
	page, err := runOn(l, n, func(cfg quorum.Config) *versioning.Machine[versioning.Page] {
		return versioning.NewScan(cfg, n, versioning.Range{Only: id})
	})
	if v := page.Live(); err != nil || v == nil || !v.Missing {
		return err
	}
	_, err = runOn(l, n, func(cfg quorum.Config) *versioning.Machine[versioning.Version] {
		return versioning.NewDelete(cfg, n, versioning.Selector{ID: id})
	})
	return foci.Except(err, foci.NotFound)
}

// runOn runs an operation on the versions of an object and returns its result.
func runOn[T any](l *loader, n foci.Name, create func(quorum.Config) *versioning.Machine[T]) (result T, err error) {
	id := foci.ObjectID(n)
	cfg, err := l.peer.Config(n.Bucket, id, foci.Quorum, l.peer.Now()+requestTimeout)
	if err != nil {
		return result, err
	}
	m := create(cfg)
	l.run(l.ctx, m, peer.Op{ID: id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Recovery, Deadline: cfg.Deadline})
	return m.Result()
}
