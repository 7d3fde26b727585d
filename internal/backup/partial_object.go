package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// An object is restored into a running cluster in two steps, each of which can be repeated:
//
//  1. If both the saved object and the target are versioned, each missing version is stored under its ID. A permanently
//     deleted ID cannot be used again, so such a version gets a substitute ID nearby, whose nonce is derived from the
//     original ID.
//  2. If the backup's current content is not current yet, it is written again. This step runs only if the target has no
//     current content, or if Request.Overwrite is set.
//
// Without Request.Overwrite, step 1 never lets a restored version hide content that is not in the backup. A restored
// delete marker never hides such content, and never hides an object that a client has undeleted.

// objectRestore restores one object.
type objectRestore struct {
	*partial
	object   savedObject
	name     foci.Name // name is the target's name.
	versions []*savedVersion
	inPlace  bool // inPlace reports that the target is the object that was backed up.
	changed  bool
	bytes    int64 // bytes is the size of the stored versions.
	conflict bool
	unread   error // unread is an error of reading the backup, which no retry of the write can cure.

	// currentLost reports that the backup has lost the current version, so every entry in versions is noncurrent.
	currentLost bool
	inserted    foci.Version // inserted is the highest ID under which a version was stored.
}

func (p *partial) restoreObject(ctx context.Context, o savedObject) error {
	r := &objectRestore{partial: p, object: o}
	err := r.restore(ctx)
	if isDamage(err) {
		return r.restoreUsable(ctx, err)
	}
	return err
}

func (r *objectRestore) restore(ctx context.Context) error {
	p := r.partial
	h, err := readHistory(ctx, r.object, p.Selection)
	if err != nil {
		return stopAtKey(err)
	}
	r.versions = h.versions()
	if len(r.versions) == 0 {
		return nil
	}
	r.name = p.target(h.name)
	r.inPlace = r.name == h.name && p.m.Cluster == p.peer.Layout().Cluster
	if err := cmp.Or(r.name.Validate(), p.prepare(ctx)); err != nil {
		return err
	}
	for _, v := range r.versions {
		if r.name != h.name {
			v.meta = reserved.CopiedMeta(v.meta)
		}
		r.withholdGrants(v)
		if v.encryption.IsZero() { // The backup has encrypted this content too.
			v.encryption.Key = p.m.Settings[p.Bucket].Encryption
		}
	}
	if slices.ContainsFunc(r.versions, func(v *savedVersion) bool { return v.size >= largeContent }) {
		if err := p.large.Acquire(ctx, 1); err != nil {
			return err
		}
		defer p.large.Release(1)
	}
	err = p.retry(ctx, r.name.String, func(int) error {
		if err := r.run(ctx); r.unread == nil {
			return err
		}
		return nil
	})
	if r.unread != nil {
		return stopAtKey(&foci.Error{Kind: foci.KindOf(r.unread), Where: h.name.String(), Msg: "the object cannot be read from the backup", Err: r.unread})
	}
	if err == nil && !r.currentLost {
		return r.count()
	}
	return err
}

// stopAtKey makes the error of a missing master key end the restore.
func stopAtKey(err error) error {
	if noKey := new(archive.KeyError); errors.As(err, &noKey) {
		return &stopError{noKey.Err}
	}
	return err
}

func (r *objectRestore) count() (err error) {
	r.Progress.Objects.Add(1)
	switch {
	case r.conflict:
		r.conflicts.Add(1)
		r.failures.add(fmt.Errorf("%v: the cluster has other content than the backup, and keeps it; use --overwrite or --as", r.name))
		err = r.preview(Change{ActionKeep, r.name.Key, r.bytes})
	case r.changed:
		r.restored.Add(1)
		err = r.preview(Change{ActionRestore, r.name.Key, r.bytes})
	default:
		r.unchanged.Add(1)
	}
	if r.bucket.Versioning == client.VersioningOff {
		n := len(r.versions)
		if !r.versions[n-1].marker {
			n--
		}
		r.omittedVersions.Add(int64(n))
	}
	return err
}

func (r *objectRestore) run(ctx context.Context) error {
	current := r.versions[len(r.versions)-1]
	if err := r.keepRestrictions(ctx, current); err != nil {
		return err
	}
	if r.bucket.Versioning != client.VersioningOff && current.ID.Nonce != 0 {
		if done, err := r.insertVersions(ctx); done || err != nil {
			return err
		}
	}
	if current.marker || r.currentLost {
		return nil
	}
	return r.makeCurrent(ctx, current)
}

// withContent calls use with a reader of a version's content.
func (r *objectRestore) withContent(ctx context.Context, v *savedVersion, use func(io.Reader) error) error {
	c := &contentReader{ctx: ctx, object: r.object, pending: v.records}
	err := use(c)
	r.unread = cmp.Or(r.unread, c.err)
	return err
}

// stored notes that a version was written.
func (r *objectRestore) stored(v *savedVersion) {
	r.changed, r.bytes = true, r.bytes+v.size
	r.Progress.Bytes.Add(v.size)
}

// presentVersions describes the versions of a target.
type presentVersions struct {
	ids     []foci.Version // ids is ascending.
	byNonce map[uint64]foci.Version
	current client.ObjectVersion
}

func (p *partial) listPresent(ctx context.Context, n foci.Name) (all presentVersions, err error) {
	all.byNonce = map[uint64]foci.Version{}
	for v, err := range p.session.Versions(ctx, n) {
		if err != nil {
			return all, err
		}
		if len(all.ids) == 0 {
			all.current = v
		}
		all.ids, all.byNonce[v.Cursor.Nonce] = append(all.ids, v.Cursor), v.Cursor
	}
	slices.SortFunc(all.ids, foci.Version.Compare)
	return all, nil
}

func substituteNonce(id foci.Version) uint64 {
	b := id.Bytes()
	return xxh3.Hash(b[:]) | 1
}

// find returns the ID under which the target has a version of the backup, or zero.
func (p *presentVersions) find(id foci.Version) foci.Version {
	if _, ok := slices.BinarySearchFunc(p.ids, id, foci.Version.Compare); ok {
		return id
	}
	return p.byNonce[substituteNonce(id)]
}

// insertVersions stores the missing versions. It reports true if the target had no versions, and now has all of them.
func (r *objectRestore) insertVersions(ctx context.Context) (done bool, err error) {
	present, err := r.listPresent(ctx, r.name)
	if err != nil {
		return false, err
	}
	var content, foreign foci.Version // content is the current version, unless that is a delete marker. foreign equals content if the backup lacks that version.
	if len(present.ids) > 0 && !present.current.DeleteMarker {
		content, foreign = present.current.Cursor, present.current.Cursor
	}
	if slices.ContainsFunc(r.versions, func(v *savedVersion) bool { return present.find(v.ID) == foreign }) {
		foreign = foci.Version{}
	}
	var previous foci.Version
	for i, v := range r.versions {
		if id := present.find(v.ID); !id.IsZero() {
			previous = id
			continue
		}
		hides := v.marker && i == len(r.versions)-1
		for _, id := range present.candidates(v.ID, previous, len(r.versions)-i) {
			var below foci.Version
			if hides && id != v.ID { // Somebody has deleted the marker to bring the content back.
				below = content
			} else if hides || !r.Overwrite {
				below = foreign
			}
			if !below.IsZero() && below.Less(id) {
				r.conflict, err = r.conflict || !v.marker, nil
				break
			}
			if err = r.putVersion(ctx, v, id); err == nil || foci.KindOf(err) != foci.Gone {
				previous = id
				break
			}
		}
		if err != nil {
			return false, r.explainGone(v, err)
		}
	}
	return len(present.ids) == 0 || r.DryRun && present.current.Cursor.Less(r.inserted), nil
}

// candidates returns the IDs to try for a version. All of them lie above the ID that the preceding version got. The
// remaining argument counts the version and its successors.
func (p *presentVersions) candidates(id, previous foci.Version, remaining int) []foci.Version {
	// Deleting the oldest version also deletes all lower IDs. The next usable IDs lie just below the oldest remaining version.
	limit := time.Now().UnixNano()
	if at := slices.IndexFunc(p.ids, func(v foci.Version) bool { return id.Less(v) && previous.Less(v) }); at >= 0 {
		limit = p.ids[at].Time
	}
	all := []foci.Version{id}
	if !previous.Less(id) {
		all = nil
	}
	for _, at := range []int64{id.Time + 1, limit - int64(remaining)} {
		all = append(all, foci.Version{Time: max(at, previous.Time+1), Nonce: substituteNonce(id)})
	}
	return all
}

// explainGone turns the error for a version without a usable ID into a failure that is not retried.
func (r *objectRestore) explainGone(v *savedVersion, err error) error {
	if foci.KindOf(err) != foci.Gone {
		return err
	}
	return &foci.Error{Kind: foci.Conflict, Msg: "version " + v.ID.String() + " and its neighbors were deleted permanently", Fix: "restore the object under another name with --as"}
}

func (r *objectRestore) putVersion(ctx context.Context, v *savedVersion, id foci.Version) error {
	if r.DryRun {
		return r.previewVersion(v, id)
	}
	o := client.PutVersionOptions{ID: id, DeleteMarker: v.marker, Undelete: r.inPlace}
	if id == v.ID {
		o.Null = v.Null
	}
	if !v.marker {
		o.Meta, o.Encryption = client.Meta(v.meta), v.encryption
	}
	if id.Less(v.Written) {
		o.Written = v.Written
	}
	if err := r.announce(ctx, v, id, nil); err != nil {
		return err
	}
	return r.withContent(ctx, v, func(content io.Reader) error {
		stored, err := r.session.PutVersion(peer.WithWriter(ctx, v.writer), r.name, content, v.size, o)
		if stored {
			r.stored(v)
		}
		if stored && r.inserted.Less(id) {
			r.inserted = id
		}
		if stored && err == nil {
			return r.holdGrants(ctx, v, client.VersionID(id.String()))
		}
		return err
	})
}

// makeCurrent writes a version's content again. It writes nothing if the target has the same content, or if the
// target's content must not be overwritten.
func (r *objectRestore) makeCurrent(ctx context.Context, v *savedVersion) error {
	// A bucket that this run has created is almost always empty, so try a conditional put first. The condition protects
	// any object that exists anyway.
	if r.created && r.bucket.Versioning == client.VersioningOff {
		if err := r.put(ctx, v, true); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
	began := time.Now()
	exists, same, err := r.compare(ctx, v)
	if err != nil || same {
		return err
	}
	if exists && !r.Overwrite {
		r.conflict = true
		return nil
	}
	if r.DryRun {
		r.stored(v)
		return nil
	}
	if r.bucket.Versioning == client.VersioningSuspended { // A put would destroy the null version.
		present, err := r.listPresent(ctx, r.name)
		if err == nil && !r.Overwrite && len(present.ids) > 0 && !present.current.DeleteMarker {
			err = foci.Errorf(foci.Busy, "the object is being written")
		}
		if err != nil {
			return err
		}
		id := foci.Version{Time: max(began.UnixNano(), present.current.Cursor.Time+1)}
		id.Nonce = substituteNonce(id)
		return r.putVersion(ctx, v, id)
	}
	return r.put(ctx, v, !exists)
}

// put writes a version's content as the current content.
func (r *objectRestore) put(ctx context.Context, v *savedVersion, ifAbsent bool) error {
	return r.withContent(ctx, v, func(content io.Reader) error {
		o := client.PutOptions{Meta: client.Meta(v.meta), Encryption: v.encryption, IfAbsent: ifAbsent}
		if len(r.mirrors) > 0 { // Put calls Meta after it has read the content, and before it writes the object.
			sum := sha256.New()
			content = io.TeeReader(content, sum)
			o.Meta = func() ([]byte, error) { return v.meta, r.announce(ctx, v, foci.Version{}, sum.Sum(nil)) }
		}
		_, err := r.session.Put(peer.WithWriter(ctx, v.writer), r.name, content, v.size, o)
		if err != nil {
			return err
		}
		r.stored(v)
		return r.holdGrants(ctx, v, "")
	})
}

// compare reports whether the target has current content, and whether that content and its metadata are those of v.
func (r *objectRestore) compare(ctx context.Context, v *savedVersion) (exists, same bool, err error) {
	info, err := r.session.Stat(ctx, r.name)
	if volume.IsDamaged(err) {
		return true, false, nil
	}
	if err != nil || info.Size != v.size || !v.hasMeta(info.Meta) {
		return err == nil, false, foci.Except(err, foci.NotFound)
	}
	// The same version has the same content, unless that content is damaged. Only Overwrite could replace damaged
	// content, so skip the comparison without it.
	if !r.Overwrite && info.VersionID == client.VersionID(v.ID.String()) && info.Written == v.Written {
		return true, true, nil
	}
	now, err := r.session.Get(ctx, r.name, client.GetOptions{})
	if err != nil {
		return volume.IsDamaged(err), false, ignoreDamage(foci.Except(err, foci.NotFound))
	}
	defer func() { _ = now.Close() }() // The object was only read.
	if now.Version != info.Version {
		return true, false, foci.Errorf(foci.Busy, "the object is being written")
	}
	err = r.withContent(ctx, v, func(content io.Reader) (err error) {
		same, err = sameContent(content, now, v.size)
		return err
	})
	return true, same, ignoreDamage(err)
}

// ignoreDamage treats content that the cluster cannot read as different content, so that Request.Overwrite replaces it.
func ignoreDamage(err error) error {
	if volume.IsDamaged(err) {
		return nil
	}
	return err
}
