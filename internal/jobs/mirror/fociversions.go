package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/job"
)

// versionBatch is the number of versions of one key that are held in memory, and copied oldest first.
const versionBatch = 500

// syncVersions makes a key of a versioned destination match.
func (k *fociKey) syncVersions(ctx context.Context, w *Work) error {
	k.relocked = w.Relocked
	if k.src.Settings().ObjectLock != nil && k.dst.Bucket(k.to.Bucket).ObjectLock == nil {
		if err := k.Check(ctx); err != nil {
			return err
		}
	}
	if w.Full || k.src.Settings().Versioning == client.VersioningOff {
		if err := k.findAlias(ctx); err != nil {
			return err
		}
	}
	var batch []versionPair
	// The feed does not name the copies that a write to an unversioned source has made obsolete.
	if w.Full || k.spec.Delete && (!w.DeletedThrough.IsZero() || k.src.Settings().Versioning == client.VersioningOff) {
		for p, err := range k.pairs(ctx) {
			if err == nil && len(batch) == versionBatch {
				err, batch = k.syncBatch(ctx, batch), batch[:0]
			}
			if err != nil {
				return err
			}
			batch = append(batch, p)
		}
	}
	ids := slices.Concat(w.Added, w.Updated)
	if k.spec.Delete {
		ids = append(ids, w.Deleted...)
	}
	slices.SortFunc(ids, foci.Version.Compare)
	for _, id := range slices.Backward(slices.Compact(ids)) {
		p, err := k.stat(ctx, id)
		if err != nil {
			return err
		}
		if p != (versionPair{}) && !slices.ContainsFunc(batch, func(q versionPair) bool { return q.id() == id }) {
			batch = append(batch, p)
		}
	}
	if err := k.syncBatch(ctx, batch); err != nil {
		return err
	}
	if err := cmp.Or(k.tolerate(k.syncCurrent(ctx)), k.refused); err != nil {
		return err
	}
	return k.saveAlias(ctx)
}

// tolerate notes an error that concerns only one version, and returns any other error.
func (k *fociKey) tolerate(err error) error {
	if errors.Is(err, errLockWaits) { // This error takes precedence, so that the lock is retried soon.
		k.refused = err
		return nil
	}
	if err = markRefusal(err); runner.IsRefused(err) {
		k.refused = cmp.Or(k.refused, err)
		return nil
	}
	return err
}

// syncBatch syncs versions that are ordered newest first. It deletes last, so that the destination always has content.
// Only a null version is deleted first, because the next null version needs the ID null.
func (k *fociKey) syncBatch(ctx context.Context, batch []versionPair) error {
	var gone []foci.Version
	for _, p := range slices.Backward(batch) {
		var err error
		switch {
		case p.src != nil:
			err = k.syncVersion(ctx, p)
		case !k.spec.Delete:
		case p.dst.ID == client.NullVersion && k.src.Settings().Versioning != client.VersioningOff:
			_, err = k.retract(ctx, p.id())
		default:
			gone = append(gone, p.id())
		}
		if err = k.tolerate(err); err != nil {
			return err
		}
	}
	for _, id := range gone {
		if _, err := k.retract(ctx, id); k.tolerate(err) != nil {
			return err
		}
	}
	return nil
}

// syncVersion makes the destination hold a version that the source had.
func (k *fociKey) syncVersion(ctx context.Context, p versionPair) (err error) {
	if p.dst == nil {
		return k.copyVersion(ctx, p.src, p.src.Cursor)
	}
	if !p.sameContent() || !p.sameMeta() {
		err = k.updateVersion(ctx, p.id())
	} else {
		err = k.inheritVersion(ctx, p)
	}
	if err == nil && k.hasLock(p.src) {
		err = k.syncLock(ctx, p.dst)
	}
	return err
}

// updateVersion copies an append or new metadata.
func (k *fociKey) updateVersion(ctx context.Context, id foci.Version) error {
	p, err := k.stat(ctx, id)
	switch {
	case err != nil || p.src == nil:
		return err
	case p.dst == nil:
		return errMoved
	case p.sameContent() && p.sameMeta():
		return nil
	}
	switch own, _, err := k.owner(ctx, p.dst); {
	case err != nil:
		return err
	case own == nil && !k.spec.replaces(p.dst.Written.Time) || p.dst.Written.Time > max(p.src.Written.Time, id.Time):
		return notOwn(fmt.Sprintf("version %v with other content or metadata", id))
	case !p.sameContent():
		return k.copyVersion(ctx, p.src, id)
	}
	return k.setMeta(ctx, p)
}

// setMeta gives the destination's version the source's metadata, unless the destination has changed.
func (k *fociKey) setMeta(ctx context.Context, p versionPair) error {
	if p.sameMeta() {
		return nil
	}
	_, err := k.session.SetMeta(ctx, k.to, exactID(p.dst.Cursor), func(old []byte) ([]byte, error) {
		if !bytes.Equal(old, p.dst.Meta) && !bytes.Equal(old, p.src.Meta) {
			return nil, errMoved
		}
		return p.src.Meta, nil
	})
	return err
}

// syncLock copies the lock of a version. It weakens only the locks of the mirror's own copies.
func (k *fociKey) syncLock(ctx context.Context, v *client.ObjectVersion) error {
	want, has, err := k.locks(ctx, v.Cursor)
	if err != nil {
		return err
	}
	return k.changeLock(ctx, v, has, want)
}

// changeLock gives a copy the wanted lock. The argument named has is the lock that the copy had before the source was
// read.
func (k *fociKey) changeLock(ctx context.Context, v *client.ObjectVersion, has, want client.ObjectLock) error {
	retention, hold := objmeta.CompareLocks(has, want, time.Now())
	if retention == objmeta.Unchanged && hold == objmeta.Unchanged {
		return nil
	}
	own, _, err := k.owner(ctx, v)
	var refusal error
	if k.mayDestroy(own) && (hold == objmeta.Weakens || retention == objmeta.Weakens) {
		refusal = k.src.refuseWeakening(&k.spec, k.relocked, v.Cursor)
	}
	if err == nil && (hold == objmeta.Extends || hold == objmeta.Weakens && k.mayDestroy(own) && refusal == nil) {
		err = k.session.SetLegalHold(ctx, k.to, exactID(v.Cursor), want.LegalHold)
	}
	switch {
	case err != nil, retention == objmeta.Unchanged, retention == objmeta.Weakens && refusal != nil:
	case retention == objmeta.Extends:
		err = k.session.SetRetention(ctx, k.to, exactID(v.Cursor), want.Mode, want.RetainUntil)
	case k.mayDestroy(own):
		err = k.bypass.SetRetentionIf(ctx, k.to, exactID(v.Cursor), want.Mode, want.RetainUntil, has)
		if isKind(foci.PreconditionFailed, err) { // A newer runner may have copied an extension.
			return errMoved
		}
	}
	return cmp.Or(deferLock(err), refusal)
}

// copyVersion stores a version of the source at the destination, under its own ID or as a substitute.
func (k *fociKey) copyVersion(ctx context.Context, v *client.ObjectVersion, id foci.Version) (err error) {
	o := client.PutVersionOptions{ID: id, DeleteMarker: v.DeleteMarker}
	if v.DeleteMarker {
		o.Null = v.ID == client.NullVersion
		return k.putVersion(ctx, nil, entry{}, o)
	}
	c, err := k.open(ctx, k.src.Session, k.from, v.Cursor)
	if errors.Is(err, errMoved) && v.ID == client.NullVersion && v.Latest && id == v.Cursor {
		// Unversioned content may change faster than it can be looked up and opened.
		if c, err = k.open(ctx, k.src.Session, k.from, foci.Version{}); err == nil && k.src.Settings().Versioning != client.VersioningOff {
			return cmp.Or(c.Close(), errMoved)
		} else if err == nil {
			o.ID = c.info.Version
		}
	}
	if err != nil {
		return err
	}
	defer c.Close()
	e := entry{Substitute: true, Source: c.info.Written}
	if o.Meta = client.Meta(c.info.Meta); id == v.Cursor {
		e, o.Written, o.Null = entry{}, copiedWritten(o.ID, c.info.Written), v.ID == client.NullVersion
	}
	if _, o.Encryption, err = k.encryption(ctx, c); k.skips(err) {
		return nil
	}
	if err == nil && !e.Substitute && k.hasLock(v) {
		o.Lock, err = k.src.Session.ObjectLock(ctx, k.from, exactID(v.Cursor))
	}
	if err == nil {
		err = k.putVersion(ctx, c, e, o)
	}
	return cmp.Or(c.failed, err)
}

// putVersion enters a version in the ledger and stores it. The content is nil for a delete marker.
func (k *fociKey) putVersion(ctx context.Context, c *fociContent, e entry, o client.PutVersionOptions) (err error) {
	record := &page{key: job.LedgerKey(k.to.Key, o.ID)}
	if err := k.ledger.write(ctx, record, client.Encryption{}, e); err != nil && err != errMoved {
		return err
	}
	stored := false
	o.NoWait = true
	if c == nil {
		stored, err = k.session.PutVersion(ctx, k.to, nil, 0, o)
	} else {
		stored, err = k.putContent(ctx, c, record, o)
	}
	if isKind(foci.Gone, err) {
		err = &foci.Error{
			Kind: foci.Gone, Msg: fmt.Sprintf("version %v cannot be copied, because the destination has permanently deleted it or the key's older versions", o.ID),
			Fix: "delete the version in the source too, or mirror to a new bucket",
		}
	} else if stored { // Only the lock can have failed.
		return deferLock(err)
	} else if err != nil {
		return deferInsertion(err)
	}
	return cmp.Or(err, k.ledger.remove(ctx, record)) // This call stored nothing, so its new entry proves nothing.
}

// retract deletes a version that the mirror wrote and the source does not have. It reports whether it deleted the
// version.
func (k *fociKey) retract(ctx context.Context, id foci.Version) (deleted bool, err error) {
	p, err := k.stat(ctx, id)
	if err != nil || p.dst == nil || p.src != nil {
		return false, err
	}
	own, record, err := k.owner(ctx, p.dst)
	if err != nil || own == nil || own.Substitute && k.blocked { // The substitute hides a version that stays.
		return false, err
	}
	if !p.dst.DeleteMarker && !k.mayDestroy(own) {
		k.blocked = true
		return false, nil
	}
	switch _, err := k.session.RetractVersion(ctx, k.to, exactID(id)); {
	case errors.Is(err, foci.ErrLocked):
		k.blocked = true
		return false, nil
	case err != nil && !isKind(foci.NotFound, err):
		return false, err
	}
	return true, k.ledger.remove(ctx, record)
}

func isLive(v *client.ObjectVersion) bool { return v != nil && !v.DeleteMarker }

// syncCurrent makes a read of the destination return what a read of the source returns. The current versions
// differ if the source has permanently deleted a version that the destination still has.
func (k *fociKey) syncCurrent(ctx context.Context) error {
	for {
		began := time.Now()
		top, err := k.stat(ctx, foci.Version{})
		if err != nil || top == (versionPair{}) {
			return err
		}
		if top.src != nil && (top.dst == nil || !top.src.Cursor.Less(top.dst.Cursor)) {
			if top.dst != nil && top.dst.Cursor != top.src.Cursor {
				top.dst = nil
			}
			if top.dst != nil && top.sameContent() && top.sameMeta() {
				return nil
			}
			return k.syncVersion(ctx, top)
		}
		if again, err := k.coverCurrent(ctx, top, began); err != nil || !again {
			return err
		}
	}
}

// coverCurrent handles a destination whose current version is above the source's. It reports whether it has
// deleted that version. Both versions were read after the given time.
func (k *fociKey) coverCurrent(ctx context.Context, top versionPair, began time.Time) (deleted bool, err error) {
	if top.src != nil {
		held, err := statVersion(ctx, k.session, k.to, top.src.Cursor)
		if err == nil {
			err = k.syncVersion(ctx, versionPair{top.src, held})
		}
		if err = k.tolerate(err); err != nil {
			return false, err
		}
	}
	own, _, err := k.owner(ctx, top.dst)
	switch {
	case err != nil || own == nil || top.dst.DeleteMarker && !isLive(top.src):
		return false, err
	case !top.dst.DeleteMarker && isLive(top.src) && own.Source == top.src.Written:
		return false, k.setMeta(ctx, top)
	case top.dst.DeleteMarker: // Deleting a delete marker destroys no content.
		k.blocked = false
		return k.retract(ctx, top.dst.Cursor)
	case k.spec.Delete:
		if deleted, err = k.retract(ctx, top.dst.Cursor); deleted || err != nil || !k.blocked {
			return deleted, err
		}
	}
	// The substitute's ID is recent, so that lifecycle rules count from about now. It is still older than the ID of any
	// write that may be in progress at the source.
	id := foci.Version{Time: max(top.dst.Cursor.Time+1, began.Add(-2*foci.MaxClockAhead).UnixNano()), Nonce: rand.Uint64()>>1 | 1}
	if isLive(top.src) {
		return false, k.copyVersion(ctx, top.src, id)
	}
	return false, k.putVersion(ctx, nil, entry{Substitute: true}, client.PutVersionOptions{ID: id, DeleteMarker: true})
}
