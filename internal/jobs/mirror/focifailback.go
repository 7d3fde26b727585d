package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
)

// fociSite is the [secondSite] of another Foci cluster. Versions keep their IDs on the way back too.
type fociSite struct {
	run    *failback
	target *fociTarget
	// back describes a mirror in the opposite direction. The keys field chooses how the source encrypts the fetched
	// content.
	back Spec
	keys *fociKeys
}

func newFociSite(f *failback, t *fociTarget) *fociSite {
	back := Spec{Bucket: t.src.Bucket, Adopt: true, AllowPlaintext: f.options.AllowPlaintext}
	return &fociSite{run: f, target: t, back: back, keys: newFociKeys(t.src.Client, back)}
}

func (s *fociSite) createSource(ctx context.Context) error {
	t := s.target
	_, err := newFociTarget(NewSource(t.dst, t.spec.Bucket), t.src.Client, s.back).Prepare(ctx)
	return explainNoKey(err)
}

// explainNoKey rewords [errNoKey] for content that moves into the source.
func explainNoKey(err error) error {
	if !errors.Is(err, errNoKey) {
		return err
	}
	return &foci.Error{Kind: foci.Conflict, Msg: "the destination encrypts the content, but this cluster has no master key for it", Fix: "configure a master key, or add --allow-plaintext"}
}

func (s *fociSite) settings(context.Context) (versioned, locked bool) {
	return s.target.isVersioned(), s.target.dst.Bucket(s.target.spec.Bucket).ObjectLock != nil
}

// fociReturn implements [remoteAccess].
type fociReturn struct {
	*fociKey
	site *fociSite
	view *remoteKey
	// versions, copies and entries correspond to view.Source and view.Copies. An entry is nil if the mirror does not own the copy.
	versions, copies []client.ObjectVersion
	entries          []*entry
	// sum is the SHA-256 of the current copy's content, if it is known.
	sum []byte
}

func (s *fociSite) read(ctx context.Context, key string) (*remoteKey, error) {
	k := &fociReturn{fociKey: s.target.key(key), site: s, view: new(remoteKey)}
	k.view.remoteAccess, k.view.Exact = k, true
	k.view.confirmed = map[foci.Version]bool{}
	var err error
	if k.copies, err = k.list(ctx, k.session, k.to); err != nil {
		return nil, err
	}
	if k.versions, err = k.list(ctx, k.src.Session, k.from); err != nil {
		return nil, err
	}
	for _, v := range k.versions {
		k.view.Source = append(k.view.Source, mirrorplan.Local{ID: v.Cursor, Marker: v.DeleteMarker, Written: v.Written.Time})
	}
	for i := range k.copies {
		if err := k.describe(ctx, &k.copies[i]); err != nil {
			return nil, err
		}
	}
	if s.run.versioned {
		return k.view, k.matchVersions(ctx)
	}
	if err := k.matchCurrent(ctx); err != nil {
		return nil, err
	}
	return k.view, k.findRestored(ctx)
}

// findRestored sets [mirrorplan.Local.Restored].
func (k *fociReturn) findRestored(ctx context.Context) (err error) {
	if k.site.run.keeps || len(k.versions) == 0 || len(k.copies) == 0 || k.entries[0] == nil || k.view.Copies[0].Holds >= 0 {
		return nil
	}
	if p := (versionPair{&k.versions[0], &k.copies[0]}); isLive(p.src) && isLive(p.dst) {
		k.view.Source[0].Restored, err = k.hasNewerCopy(ctx, p, k.entries[0])
	}
	return err
}

// list returns the versions that the failback compares, oldest first.
func (k *fociReturn) list(ctx context.Context, s *client.Session, n foci.Name) (all []client.ObjectVersion, _ error) {
	for v, err := range s.Versions(ctx, n) {
		if err != nil {
			return nil, err
		}
		if len(all) == maxVersions {
			return nil, errTooManyVersions
		}
		all = append(all, v)
		if !k.site.run.versioned {
			break
		}
	}
	slices.Reverse(all)
	return all, nil
}

// isFetched reports whether the current failback has written the ledger entry e, and so has seen the copy.
func (k *fociReturn) isFetched(e *entry) bool {
	return e != nil && k.spec.failback.Active && e.Fetched.Equal(k.spec.failback.Began)
}

// describe adds a copy to the view.
func (k *fociReturn) describe(ctx context.Context, v *client.ObjectVersion) error {
	e, _, err := k.owner(ctx, v)
	if err != nil {
		return err
	}
	c := mirrorplan.Remote{Marker: v.DeleteMarker, Holds: -1, ID: v.Cursor, Written: v.Written.Time}
	appended := v.Written.Time > v.Cursor.Time
	switch {
	case e == nil:
	case appended && e.Written.IsZero() && (e.Substitute || !k.site.run.versioned): // The mirror never appends to such a copy.
		e = nil
	case k.isFetched(e) && !e.Substitute && e.Written.IsZero(): // The entry was written before a fetch, which may have failed.
	default:
		c.Written = cmp.Or(e.Source.Time, c.Written)
		c.Own = !k.site.run.isLost(c.Written)
	}
	k.view.Copies, k.entries = append(k.view.Copies, c), append(k.entries, e)
	k.view.ids = append(k.view.ids, v.Cursor.String())
	k.view.identities = append(k.view.identities, mirrorplan.SumOf(v.Cursor))
	return nil
}

// matchVersions pairs the versions of two versioned buckets.
func (k *fociReturn) matchVersions(ctx context.Context) error {
	byID, byWritten := map[foci.Version]int{}, map[foci.Version]int{}
	for j, v := range k.versions {
		byID[v.Cursor], byWritten[cmp.Or(v.Written, v.Cursor)] = j, j
	}
	entries := make([]*entry, len(k.versions))
	for i := range k.copies {
		v, e, c := &k.copies[i], k.entries[i], &k.view.Copies[i]
		if j, ok := byID[v.Cursor]; ok {
			c.Holds, entries[j] = j, cmp.Or(e, &entry{})
			if err := k.compareAppends(ctx, i, j); err != nil {
				return err
			}
			continue
		}
		if e == nil || e.Source.IsZero() {
			continue
		}
		// Unless this failback has fetched it, a substitute is paired with its version only if the substitute is
		// current, and the destination also has the version's own copy.
		j, ok := byWritten[e.Source]
		if ok && k.versions[j].Size == v.Size && (!e.Substitute || k.isFetched(e) || i == len(k.copies)-1 && entries[j] != nil) {
			c.Holds = j
		}
	}
	for j, v := range k.versions {
		e := entries[j]
		if e == nil {
			record, err := k.ledger.read(ctx, k.to.Key, v.Cursor)
			if err != nil {
				return err
			}
			if len(record.entries) > 0 {
				e = &record.entries[0]
			}
		}
		k.view.confirmed[v.Cursor] = k.isFetched(e)
		k.view.Source[j].Arrived = k.isFetched(e) || e != nil && k.site.run.hasArrived(k.to.Key, max(v.Cursor.Time, v.Written.Time))
	}
	return nil
}

// compareAppends finds out which side has appended to a version.
func (k *fociReturn) compareAppends(ctx context.Context, i, j int) error {
	p := versionPair{&k.versions[j], &k.copies[i]}
	if p.sameContent() || !isLive(p.src) || !isLive(p.dst) || p.dst.Written.IsZero() {
		return nil
	}
	common := min(p.src.Size, p.dst.Size)
	want, err := k.prefixSum(ctx, k.src.Session, k.from, p.src, common)
	if err != nil {
		return err
	}
	got, err := k.prefixSum(ctx, k.session, k.to, p.dst, common)
	switch {
	case err != nil:
	case !bytes.Equal(got, want):
		k.view.diverged = append(k.view.diverged, i)
	case p.dst.Size > common:
		k.view.extended = append(k.view.extended, i)
	}
	return err
}

func (k *fociReturn) prefixSum(ctx context.Context, s *client.Session, n foci.Name, v *client.ObjectVersion, size int64) ([]byte, error) {
	c, err := k.open(ctx, s, n, v.Cursor)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	sum := sha256.New()
	_, err = io.CopyN(sum, c, size)
	return sum.Sum(nil), err
}

// matchCurrent compares the current versions. The source's bucket is not versioned.
func (k *fociReturn) matchCurrent(ctx context.Context) error {
	if len(k.versions) == 0 {
		return nil
	}
	record, err := k.ledger.read(ctx, k.to.Key, foci.Version{})
	if err != nil {
		return err
	}
	src, local, run := &k.versions[0], &k.view.Source[0], k.site.run
	// An entry's field Written is set once the destination has acknowledged the put.
	acknowledged := slices.ContainsFunc(record.entries, func(e entry) bool {
		return e.Source == src.Written && !e.Written.IsZero() && (run.arrived != 0 || k.isFetched(&e))
	})
	k.view.confirmed[src.Cursor] = acknowledged
	if !acknowledged && run.hasArrived(k.to.Key, src.Cursor.Time) {
		skipped, err := k.isSkipped(ctx, src)
		if err != nil {
			return err
		}
		acknowledged = !skipped
	}
	local.Arrived = acknowledged
	if len(k.copies) == 0 || !isLive(src) || !isLive(&k.copies[0]) || src.Size != k.copies[0].Size {
		return nil
	}
	p, e, c := versionPair{src, &k.copies[0]}, k.entries[0], &k.view.Copies[0]
	if i := slices.IndexFunc(record.entries, func(e entry) bool { return e.Written == p.dst.Written }); i >= 0 {
		e = &record.entries[i] // The copy may also have an entry as a version.
	}
	switch {
	case p.src.Cursor == p.dst.Cursor && p.sameContent():
		c.Holds = 0
	case e != nil && (e.Source == src.Written || e.Rewrite == src.Written && p.dst.Written == p.dst.Cursor):
		c.Holds, k.sum = 0, e.Sum
	case c.Own && !local.Arrived:
	case !c.Own && local.Arrived && run.keeps: // The object needs a new ID, because a client may have deleted its first copy.
	default:
		if k.sum, err = k.commonSum(ctx, p); k.sum != nil {
			c.Holds = 0
		}
	}
	return err
}

// isSkipped reports whether the mirror may have left out unversioned content because it is encrypted.
func (k *fociReturn) isSkipped(ctx context.Context, v *client.ObjectVersion) (bool, error) {
	if !k.spec.SkipEncrypted || !isLive(v) {
		return false, nil
	}
	c, err := k.open(ctx, k.src.Session, k.from, v.Cursor)
	if err != nil {
		return false, err
	}
	defer c.Close()
	e, err := c.ContentEncryption(ctx) // A listing does not show encrypted appends.
	return e.Key != "", err
}

func (k *fociReturn) fetch(ctx context.Context, i int, id foci.Version, put func(*incoming) error) error {
	v := &k.copies[i]
	if id != v.Cursor {
		return k.transfer(ctx, v, id, put)
	}
	// Write the ledger entry first, because a later run skips a key whose versions are equal.
	record, err := k.enter(ctx, v.Cursor, entry{})
	if err == nil {
		err = k.transfer(ctx, v, id, put)
	}
	if errors.Is(err, errErased) {
		return cmp.Or(k.ledger.remove(ctx, record), err)
	}
	return err
}

// transfer passes a copy to put.
func (k *fociReturn) transfer(ctx context.Context, v *client.ObjectVersion, id foci.Version, put func(*incoming) error) error {
	in := &incoming{null: id == v.Cursor && v.ID == client.NullVersion}
	if v.DeleteMarker {
		return put(in)
	}
	c, err := k.open(ctx, k.session, k.to, v.Cursor)
	if err != nil {
		return err
	}
	defer c.Close()
	if c.info.Written != v.Written {
		return errMoved
	}
	sum := sha256.New()
	in.content, in.size, in.meta = io.TeeReader(c, sum), c.info.Size, client.Meta(c.info.Meta)
	if id.IsZero() {
		in.meta = client.Meta(withTime(&c.info, k.from))
	} else if id == v.Cursor {
		in.written = copiedWritten(id, v.Written)
	}
	e, err := c.ContentEncryption(ctx)
	if err == nil {
		in.encryption, err = k.site.keys.encryptionFor(ctx, e)
	}
	if _, locked := k.site.settings(ctx); err == nil && locked && k.hasLock(v) {
		in.lock, err = k.session.ObjectLock(ctx, k.to, exactID(v.Cursor))
	}
	if err == nil {
		err = put(in)
	}
	k.sum = sum.Sum(nil)
	return cmp.Or(c.failed, explainNoKey(err))
}

// enter replaces the ledger entry of a version, or of the object if id is zero.
func (k *fociReturn) enter(ctx context.Context, id foci.Version, e entry) (*page, error) {
	record, err := k.ledger.read(ctx, k.to.Key, id)
	if err != nil {
		return nil, err
	}
	e.Fetched = k.spec.failback.Began
	return record, k.ledger.write(ctx, record, client.Encryption{}, e)
}

func (k *fociReturn) newMeta(_ context.Context, p mirrorplan.Pair) (func([]byte) ([]byte, error), error) {
	src, dst := &k.versions[p.Source], &k.copies[p.Copy]
	meta, e := dst.Meta, k.entries[p.Copy]
	unversioned := !k.site.run.versioned || e != nil && !e.Written.IsZero() // Such a copy has its time in the metadata.
	switch {
	case bytes.Equal(src.Meta, meta), unversioned && bytes.Equal(withoutTime(src.Meta), withoutTime(meta)):
		return nil, nil
	case !k.site.run.versioned:
		info := objmeta.VersionInfo(k.to.Bucket, dst)
		meta = withTime(&info, k.from)
	case unversioned:
		meta = withoutTime(meta)
	}
	return func([]byte) ([]byte, error) { return meta, nil }, nil
}

func (k *fociReturn) lock(ctx context.Context, p mirrorplan.Pair) (client.ObjectLock, bool, error) {
	id := k.versions[p.Source].Cursor
	// Only the copy with the version's own ID gets its lock.
	hasCopy := id == k.copies[p.Copy].Cursor || slices.ContainsFunc(k.copies, func(v client.ObjectVersion) bool { return v.Cursor == id })
	if _, locked := k.site.settings(ctx); !locked || !hasCopy {
		return client.ObjectLock{}, false, nil
	}
	lock, err := k.session.ObjectLock(ctx, k.to, exactID(id))
	return lock, err == nil, err
}

func (k *fociReturn) record(ctx context.Context, all []holding) (err error) {
	for _, h := range all {
		v, e := &k.copies[h.copy], k.entries[h.copy]
		switch recorded := h.source >= 0 && e != nil && k.view.Source[h.source].Arrived; {
		case !k.site.run.versioned && !(recorded && (h.id == v.Cursor || e.Source == k.versions[0].Written)):
			err = k.recordObject(ctx, v, h.id)
		case recorded:
		case h.source < 0 && h.id != v.Cursor:
			_, err = k.enter(ctx, v.Cursor, entry{Substitute: true, Source: h.id})
		case h.source >= 0 && h.id == v.Cursor:
			_, err = k.enter(ctx, v.Cursor, entry{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recordObject adds the copy of unversioned content to the ledger.
func (k *fociReturn) recordObject(ctx context.Context, dst *client.ObjectVersion, id foci.Version) error {
	src, err := statVersion(ctx, k.src.Session, k.from, id)
	if err != nil || src == nil {
		return cmp.Or(err, errMoved)
	}
	record, err := k.ledger.read(ctx, k.to.Key, foci.Version{})
	if err != nil {
		return err
	}
	e := entryOf(versionPair{src, dst}, k.sum)
	e.Fetched = k.spec.failback.Began
	return k.ledger.write(ctx, record, client.Encryption{Key: src.Encryption.Key}, e)
}
