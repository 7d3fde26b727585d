package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// s3SecondSite is the [secondSite] of an S3 store. It reads and verifies content as an import does.
type s3SecondSite struct {
	run    *failback
	target *s3Target
	reader *importer.Reader
	// locked reports whether the bucket has object lock. It sends at most one request.
	locked func() bool
	// wasUnversioned calls [s3SecondSite.hasNullCopy] once.
	wasUnversioned func() (bool, error)
	keptTags       wait.Once // keptTags makes the run report the note about missing tags only once.
}

func newS3SecondSite(ctx context.Context, f *failback, t *s3Target) (*s3SecondSite, error) {
	to := t.settings.Load()
	o := importer.Options{
		Bucket: t.spec.Bucket, Into: t.src.Bucket, AllowPlaintext: f.options.AllowPlaintext, OpaqueETags: f.options.OpaqueETags, Why: "a failback",
		Report: func(found importer.Finding) {
			switch found.Kind {
			case importer.Copied:
			case importer.Failed:
				f.report(Finding{Kind: Failed, Key: found.Key, Version: found.SourceVersion, Detail: found.Message})
			default:
				f.report(Finding{Kind: Note, Key: found.Key, Version: found.SourceVersion, Detail: string(found.Kind) + ": " + found.Message})
			}
		},
	}
	reader, err := importer.NewReader(ctx, t.store, t.src.Session, o, to.versioned, to.locked)
	var once wait.Once
	hasLock := to.locked
	locked := func() bool {
		once.Do(func() { hasLock = hasLock || to.versioned && reader.HasObjectLock(ctx) })
		return hasLock
	}
	s := &s3SecondSite{run: f, target: t, reader: reader, locked: locked}
	s.wasUnversioned = wait.OnceValues(func() (bool, error) { return s.hasNullCopy(ctx) })
	return s, err
}

// hasNullCopy reports whether the bucket was written without versioning after the mirror was added. The mirror has then
// sent only current versions for some time, so other versions may never have arrived.
func (s *s3SecondSite) hasNullCopy(ctx context.Context) (bool, error) {
	t := s.target
	if !s.run.versioned || s.run.arrived == 0 {
		return false, nil
	}
	for v, err := range t.store.List(ctx, t.spec.Bucket, s3store.ListOptions{Prefix: t.spec.Prefix, Versions: true}) {
		if err != nil {
			return false, err
		}
		if strings.HasSuffix(v.Key, "/") { // MinIO stores such a key as a null version even in a versioned bucket.
			continue
		}
		if cmp.Or(v.VersionID, mirrorplan.NullID) == mirrorplan.NullID && wholeSeconds(v.LastModified) >= wholeSeconds(t.spec.Created) {
			s.run.note("the destination got its versioning after the mirror was added, so the failback can detect deletions only of current versions")
			return true, nil
		}
	}
	return false, nil
}

func (s *s3SecondSite) createSource(ctx context.Context) error { return s.reader.CreateBucket(ctx) }

func (s *s3SecondSite) settings(context.Context) (versioned, locked bool) {
	return s.target.settings.Load().versioned, s.locked()
}

var errUnlisted = fmt.Errorf("%w, or the destination has the key but does not list its versions", errChanged)

// s3Return implements [remoteAccess].
type s3Return struct {
	*s3Key
	site *s3SecondSite
	view *remoteKey
	lost []bool // lost is the result of [s3Return.findLost].
}

func (s *s3SecondSite) read(ctx context.Context, key string) (*remoteKey, error) {
	k := &s3Return{s3Key: s.target.newKey(Work{Key: key, Full: true}), site: s, view: new(remoteKey)}
	k.run = s.run
	k.alwaysList, k.view.remoteAccess = true, k
	if k.spec.SkipEncrypted { // The bucket may have got its default encryption after the mirror left out a version.
		k.to = &s3Settings{versioned: k.to.versioned, locked: k.to.locked}
	}
	// If the store does not keep a folder marker as an object, the empty view leaves the source's marker alone.
	if omitted, err := k.omitsFolder(ctx, key); omitted || err != nil {
		return k.view, err
	}
	if err := k.load(ctx); err != nil || k.directory {
		return k.view, err
	}
	if k.Versioned && len(k.Copies) == 0 { // MinIO does not list the key a/b while it has the object a.
		if has, err := k.Has(ctx, key); err != nil || has {
			return nil, cmp.Or(err, errUnlisted)
		}
	}
	if k.spec.SkipEncrypted {
		if err := k.findEncryptedAppends(ctx); err != nil {
			return nil, err
		}
	}
	onlyCurrent, err := s.wasUnversioned()
	if err != nil {
		return nil, err
	}
	if k.lost, err = k.findLost(ctx); err != nil {
		return nil, err
	}
	k.describeSource(onlyCurrent)
	k.describeCopies()
	if s.run.versioned {
		k.matchVersions()
		return k.view, nil
	}
	if err := k.matchCurrent(ctx); err != nil || len(k.Source) == 0 || len(k.Copies) == 0 || k.view.Copies[0].Holds >= 0 {
		return k.view, err
	}
	k.view.Source[0].Restored, err = k.hasNewerCopy(ctx)
	return k.view, err
}

// describeSource adds the source's versions to the view. With onlyCurrent, the mirror may have sent only current content.
func (k *s3Return) describeSource(onlyCurrent bool) {
	run := k.site.run
	k.view.confirmed = k.inherited.versions()
	for j, v := range k.Source {
		written, current := k.details[j].written, j == len(k.Source)-1 && !v.Marker
		looped := v.Stamp != nil && slices.Contains(v.Stamp.Path, k.id)
		leftOut := v.Skip || looped || !current && (onlyCurrent || v.Folder && !v.Marker)
		// A restored mirror has no cursor, so its backlog lacks the versions that were imported after the restore.
		mayBeNew := run.restarted && run.versioned && k.details[j].imported
		arrived := k.view.confirmed[v.ID] || !leftOut && !mayBeNew && run.hasArrived(k.work.Key, max(v.ID.Time, written))
		k.view.Source = append(k.view.Source, mirrorplan.Local{ID: v.ID, Marker: v.Marker, Written: written, Arrived: arrived})
	}
}

// describeCopies adds the copies to the view, and pairs the mirror's own copies.
func (k *s3Return) describeCopies() {
	for i := range k.Copies {
		c := &k.Copies[i]
		r := mirrorplan.Remote{Marker: c.Marker, Holds: -1, Written: c.Modified}
		if k.Owns(c) {
			r.Own, r.High = true, c.Stamp.High
		}
		k.view.Copies = append(k.view.Copies, r)
		k.view.ids, k.view.identities = append(k.view.ids, c.ID), append(k.view.identities, identityOf(c))
	}
	run := k.site.run
	// The copy of a retagged object has the object's content, but must not bring back tags that the source has replaced.
	unsentTags := k.rewrite != nil && run.arrived != 0 && !run.restarted && !run.versioned && !k.view.Source[len(k.Source)-1].Arrived
	for _, p := range k.Plan().Pairs {
		switch c, r := &k.Copies[p.Copy], &k.view.Copies[p.Copy]; {
		case !r.Own, unsentTags && c.Headers == k.details[p.Source].headers:
		case c.Headers != k.details[p.Source].headers && c.Modified+int64(time.Second) > run.arrived:
			r.Own, r.High = false, foci.Version{} // A client has replaced the metadata, and has kept the stamp.
		default:
			r.Holds = p.Source
		}
	}
}

// originalTime returns when the content of one of this mirror's copies was written in the source.
func originalTime(c *mirrorplan.Copy) int64 { return cmp.Or(c.Stamp.Version.Time, c.Modified) }

// matchVersions pairs the copies that were not paired through this mirror's stamps, and finds the copies of versions
// that the source has lost.
func (k *s3Return) matchVersions() {
	byID, byNonce, held := map[foci.Version]int{}, map[uint64]int{}, map[int]bool{}
	recorded := k.inherited.versions()
	for j, v := range k.Source {
		byID[v.ID], byNonce[v.ID.Nonce], held[j] = j, j, recorded[v.ID]
	}
	for _, p := range k.Plan().Pairs { // In a loop of mirrors, the source has copies of the destination's versions.
		if r := &k.view.Copies[p.Copy]; !r.Own && !held[p.Source] && k.Copies[p.Copy].Headers == k.details[p.Source].headers {
			r.Holds = p.Source
		}
		held[p.Source] = held[p.Source] || k.view.Copies[p.Copy].Holds >= 0
	}
	// A version is paired with the copy that has its nonce. Another copy therefore must not be fetched under an ID with that nonce.
	reserved := map[uint64]bool{0: true}
	for _, identity := range k.view.identities {
		reserved[nonceOf(identity)] = true
	}
	var highest foci.Version // highest is the highest original ID under which a copy will be fetched.
	for i := range k.Copies {
		c, r := &k.Copies[i], &k.view.Copies[i]
		if j, ok := byNonce[nonceOf(k.view.identities[i])]; ok {
			r.Holds, r.Own = j, false // The copy is not a duplicate of the version that its stamp names.
		}
		if r.Holds >= 0 || c.Stamp == nil || r.Own && !k.lost[i] {
			continue
		}
		switch j, exists := byID[c.Stamp.Version]; {
		case !exists:
			// After the first run, a copy with another mirror's stamp counts as a client's write. The source may have
			// deleted the ID in that stamp.
			id, original := c.Stamp.Version, r.Own || len(recorded) == 0
			if original && highest.Less(id) && !reserved[id.Nonce] && id.Time < time.Now().UnixNano() {
				r.ID, highest = id, id
			}
			r.Own, r.High = false, foci.Version{}
		case c.Size == k.details[j].size && c.Headers == k.details[j].headers && !held[j]: // An interrupted run has fetched it.
			r.Holds, held[j] = j, true
		case c.Size > k.details[j].size: // The source has lost an append.
			r.Own = false
		}
	}
}

// matchCurrent compares the current versions.
func (k *s3Return) matchCurrent(ctx context.Context) error {
	i, j := len(k.Copies)-1, len(k.Source)-1
	if i < 0 || k.Copies[i].Marker {
		return nil
	}
	c, r := &k.Copies[i], &k.view.Copies[i]
	switch {
	case r.Holds >= 0 && r.Holds == j:
		return nil
	case r.Own && k.lost[i]:
		r.Own, r.Written = false, originalTime(c)
	case k.spec.failback.Active && c.Modified > k.spec.failback.Began.UnixNano(): // The mirror was paused at that time.
		r.Own = false
	}
	if j < 0 || k.Source[j].Marker || k.details[j].customer || r.Own || k.view.Source[j].Arrived && c.Stamp == nil {
		return nil
	}
	if c.Size != k.details[j].size || c.Headers != k.details[j].headers {
		return nil
	}
	if c.Fingerprint != k.Source[j].Fingerprint { // Equal content can have another ETag.
		if same, err := k.sameContent(ctx, mirrorplan.Pair{Source: j, Copy: i}); err != nil || !same {
			return err
		}
	}
	r.Holds = j
	return nil
}

// headers reads the headers of a copy, and makes sure that the copy has not changed since the plan was made.
func (k *s3Return) headers(ctx context.Context, i int) (*minio.ObjectInfo, error) {
	c := &k.Copies[i]
	info, err := k.stat(ctx, c.ID)
	if err == nil && mirrorplan.Fingerprint(info.Size, info.ETag) != c.Fingerprint {
		err = errChanged
	}
	info.VersionID = c.ID
	return &info, err
}

// orChanged translates the importer's error for a version that has changed.
func orChanged(err error) error {
	if importer.IsChanged(err) {
		return fmt.Errorf("%w: %w", errChanged, err)
	}
	return err
}

func (k *s3Return) fetch(ctx context.Context, i int, _ foci.Version, put func(*incoming) error) error {
	if k.Copies[i].Marker {
		return put(new(incoming))
	}
	info, err := k.headers(ctx, i)
	if err != nil {
		return err
	}
	keepAge := k.src.Settings().Versioning == client.VersioningOff
	return orChanged(k.site.reader.Copy(ctx, k.work.Key, info, keepAge, func(c *importer.Content) error {
		meta := func() ([]byte, error) {
			a, err := c.Attributes()
			if err != nil {
				return nil, err
			}
			delete(a.Metadata, stampName)
			return a.Encode()
		}
		return put(&incoming{content: c.Reader, size: info.Size, meta: meta, encryption: c.Encryption, lock: c.Lock})
	}))
}

func (k *s3Return) newMeta(ctx context.Context, p mirrorplan.Pair) (func([]byte) ([]byte, error), error) {
	// Backblaze B2 reports an empty set for every object, which must not replace the source's tags.
	if lacks, err := k.lacks(ctx, s3store.Tags); lacks || err != nil {
		return nil, err
	}
	tags, known, err := k.site.reader.Tags(ctx, k.work.Key, &minio.ObjectInfo{VersionID: k.Copies[p.Copy].ID})
	var sum mirrorplan.Sum // The sum is zero without tags. A source version also has a zero sum if the mirror cannot send its tags.
	if tags != "" {
		sum = mirrorplan.SumOf(tags)
	}
	v := &k.details[p.Source]
	if err != nil || !known || sum == v.tags {
		return nil, orChanged(err)
	}
	if tags == "" && k.probed.readOnly.Load() { // Without an upload, the probe cannot show whether the store supports tags.
		k.site.keptTags.Do(func() {
			k.site.run.note("the source keeps its tags where a copy has none: the key pair may not write, so the failback cannot test whether the destination supports tags")
		})
		return nil, nil
	}
	original := client.Info{Name: k.src.Name(k.work.Key), Written: foci.Version{Time: v.written}}
	keepAge := k.src.Settings().Versioning == client.VersioningOff
	return func(old []byte) ([]byte, error) {
		if len(old) > 0 && attributesOf(old) == nil {
			return nil, withFix(foci.Errorf(foci.Conflict, "the copy has new tags, but the object's metadata is not in the S3 format, so it cannot hold tags"), "remove the tags at the destination")
		}
		a := objmeta.Decode(old)
		a.Tags = tags
		if keepAge {
			a.KeepAge(&original)
		}
		return a.EncodeChanged()
	}, nil
}

func (k *s3Return) lock(ctx context.Context, p mirrorplan.Pair) (client.ObjectLock, bool, error) {
	if !k.to.locked {
		return client.ObjectLock{}, false, nil
	}
	info, err := k.headers(ctx, p.Copy)
	if err != nil {
		return client.ObjectLock{}, false, err
	}
	lock, err := k.site.reader.Lock(ctx, k.work.Key, info)
	return lock, err == nil, orChanged(err)
}

func (k *s3Return) record(ctx context.Context, all []holding) error {
	versions := map[int]mirrorplan.Version{}
	for _, h := range all {
		c := &k.Copies[h.copy]
		switch {
		case h.source >= 0:
			v := k.Source[h.source]
			stamped := c.Marker || k.Owns(c) && c.Stamp.Version == v.ID && c.Stamp.Sum == v.Sum
			if !stamped || !k.view.Source[h.source].Arrived {
				versions[h.copy] = v
			}
		case c.Marker:
			versions[h.copy] = mirrorplan.Version{ID: h.id}
		default:
			stored, err := statVersion(ctx, k.src.Session, k.src.Name(k.work.Key), h.id)
			if err != nil || stored == nil {
				return cmp.Or(err, errChanged)
			}
			info := objmeta.VersionInfo(k.src.Bucket, stored)
			versions[h.copy], _, _ = k.versionOf(&info, h.id)
		}
	}
	k.inherit(versions)
	return k.saveInherited(ctx)
}
