package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// stampName is the user metadata that holds a [mirrorplan.Stamp].
const stampName = mirrorplan.StampName

// maxVersions limits the versions of one key that are compared at once.
const maxVersions = 100_000

// s3Key is one attempt to sync or verify a key.
type s3Key struct {
	*s3Target
	to   *s3Settings
	work Work
	// alwaysList makes a read list the versions of a key that seems to have none.
	alwaysList bool
	inherited  inheritance
	mirrorplan.Key

	details []s3Details // details has one element for each element of Source.
	// current describes the destination's current content. Its ETag is empty if there is none.
	current minio.ObjectInfo
	// removed reports that the last step was a permanent deletion, so the current content is not known.
	removed bool
	// listed reports that Copies comes from a listing. bounded reports that older copies may be missing.
	listed, bounded bool
	// directory reports that the store has turned a folder marker into a directory, which has no versions and no stamp.
	directory bool
	// rewrite describes the copy that has the content of a rewritten object, but may lack its tags. It is nil if there is none.
	rewrite *s3Rewrite
	// keptHold is the refusal to lift the hold of a copy, or nil. The key fails only after its other copies are updated.
	keptHold error
	// run is the failback that reads the key, or nil.
	run *failback
}

// s3Details holds the facts about a version that a plan does not need.
type s3Details struct {
	null, customer bool
	rewritten      bool           // rewritten reports that unversioned content may have been stored again.
	tags           mirrorplan.Sum // tags is zero if the version has no tags.
	badTags        bool           // badTags reports that the tags cannot be sent.
	lineage
}

func (t *s3Target) newKey(w Work) *s3Key {
	to := t.settings.Load()
	return &s3Key{s3Target: t, to: to, work: w, Key: mirrorplan.Key{Mirror: t.id, Delete: t.spec.Delete, Versioned: to.versioned}}
}

// floor returns the lowest version ID that k.work concerns.
func (k *s3Key) floor() foci.Version {
	w := &k.work
	// Without versioning, the source deletes its null version implicitly.
	if w.Full || k.Delete && (!w.DeletedThrough.IsZero() || k.src.Settings().Versioning != client.VersioningEnabled) {
		return foci.Version{}
	}
	ids := slices.Concat(w.Added, w.Updated, []foci.Version{{Time: math.MaxInt64}})
	if k.Delete { // A version can have several copies, so the boundary must lie below the version.
		for _, id := range slices.Concat(w.Updated, w.Deleted) {
			ids = append(ids, foci.Version{Time: id.Time - 1})
		}
	}
	return slices.MinFunc(ids, foci.Version.Compare)
}

// read reads both sides in the order that package mirrorplan requires. For a new version, it reads only the
// destination's current version and the source's newest versions.
func (k *s3Key) read(ctx context.Context) error {
	floor, list := k.floor(), k.alwaysList
	for {
		if err := k.readCopies(ctx, floor, list); err != nil {
			return err
		}
		var low foci.Version
		if k.bounded {
			low = k.Copies[0].Stamp.Version
		}
		current, err := k.readSource(ctx, low)
		switch {
		case err != nil:
			return err
		case k.bounded && len(k.Source) == 0 && (k.Delete || !current.IsZero()): // The source has deleted its newest versions.
			floor = current
		case k.bounded && slices.ContainsFunc(k.Source, func(v mirrorplan.Version) bool { return k.Returned(&v) }):
			floor = foci.Version{}
		case k.Versioned && !k.listed && len(k.Copies) == 0 && (len(k.Source) != 1 || k.Source[0].Marker):
			list = true // Not every store reports a delete marker in its response to HEAD.
		case k.directory && len(k.Source) == 1 && k.Source[0].Folder:
			k.Copies[0].Fingerprint = k.Source[0].Fingerprint // A directory can have any ETag.
			return nil
		default:
			return k.matchRewritten(ctx)
		}
	}
}

// readCopies reads the destination's versions from the newest down, and stops at the first copy that is a boundary for
// the floor argument.
func (k *s3Key) readCopies(ctx context.Context, floor foci.Version, list bool) error {
	k.Copies, k.current, k.listed, k.bounded = nil, minio.ObjectInfo{}, false, false
	info, err := k.store.Stat(ctx, k.spec.Bucket, k.work.Key, minio.StatObjectOptions{})
	switch {
	case err == nil:
		top := k.copyOf(&info)
		k.current, k.Copies = info, []mirrorplan.Copy{top}
		k.known.remember(k.work.Key, top)
		if !k.Versioned || k.known.get(k.work.Key, top.ID).oldest {
			return nil
		}
		if k.bounded = k.Boundary(&top, floor); k.bounded {
			return nil
		}
	case s3store.Classify(err) != s3store.NotFound:
		return k.failed(err, "stat", k.work.Key)
	case !k.Versioned || !info.IsDeleteMarker && !list:
		return nil
	}
	exists := err == nil || info.IsDeleteMarker
	err = k.listCopies(ctx, floor)
	if !exists || len(k.Copies) > 0 || err != nil && !errors.Is(err, errChanged) {
		return err
	}
	// SeaweedFS omits a directory from its listing of versions. Only the current versions of such a key can be compared.
	k.directory = k.current.ETag != "" && info.VersionID == "" && info.Size == 0 && strings.HasSuffix(k.work.Key, "/")
	if k.directory {
		k.Versioned, k.Copies = false, []mirrorplan.Copy{k.copyOf(&info)}
		return nil
	}
	return cmp.Or(k.refuseHidden(ctx), err)
}

// copiesPage is the size of a page of one key's versions. The rest of a page holds other keys.
const copiesPage = 50

func (k *s3Key) listCopies(ctx context.Context, floor foci.Version) error {
	key := k.work.Key
	k.Copies, k.listed = nil, true
	for entry, err := range k.store.List(ctx, k.spec.Bucket, s3store.ListOptions{Prefix: key, Versions: true, PageSize: copiesPage}) {
		if err != nil {
			return k.failed(err, "list", key)
		}
		if entry.Key != key {
			break
		}
		c, err := k.describe(ctx, &entry)
		if err != nil {
			return err
		}
		if k.Copies = append(k.Copies, c); len(k.Copies) > maxVersions {
			return errTooManyVersions
		}
		if k.bounded = k.Boundary(&c, floor); k.bounded {
			break
		}
	}
	hasContent := len(k.Copies) > 0 && !k.Copies[0].Marker
	if hasContent != (k.current.ETag != "") || hasContent && k.Copies[0].ID != cmp.Or(k.current.VersionID, mirrorplan.NullID) {
		return fmt.Errorf("%w: the destination's listing does not match its current version", errChanged)
	}
	slices.Reverse(k.Copies)
	return nil
}

var errTooManyVersions = runner.Refused(&foci.Error{
	Kind: foci.TooLarge, Msg: fmt.Sprintf("the key has more than %d versions to compare", maxVersions), Fix: "expire old versions on both sides with a lifecycle rule",
})

// describe reads the stamp of a listed version.
func (k *s3Key) describe(ctx context.Context, entry *minio.ObjectInfo) (mirrorplan.Copy, error) {
	id := cmp.Or(entry.VersionID, mirrorplan.NullID)
	if entry.IsDeleteMarker {
		adopted := k.spec.Adopt && entry.LastModified.Before(k.spec.Created)
		return mirrorplan.Copy{ID: id, Marker: true, Adopted: adopted, Modified: wholeSeconds(entry.LastModified)}, nil
	}
	if c := k.known.get(k.work.Key, id).copy; c != nil {
		return *c, nil
	}
	info, err := k.stat(ctx, id)
	if err != nil {
		return mirrorplan.Copy{}, err
	}
	c := k.copyOf(&info)
	c.ID = id
	k.known.remember(k.work.Key, c)
	k.src.Report("comparing the versions of " + k.work.Key)
	return c, nil
}

// stat reads the headers of a version that the destination had a moment ago.
func (k *s3Key) stat(ctx context.Context, id string) (minio.ObjectInfo, error) {
	if k.current.ETag != "" && cmp.Or(k.current.VersionID, mirrorplan.NullID) == id {
		return k.current, nil
	}
	info, err := k.store.Stat(ctx, k.spec.Bucket, k.work.Key, minio.StatObjectOptions{VersionID: k.versionID(id)})
	return info, k.failedOn(err, "stat")
}

// versionID returns the ID by which a request selects a copy.
func (k *s3Key) versionID(id string) string {
	if !k.Versioned {
		return ""
	}
	return id
}

// failedOn is like failed, for a request that relies on what the attempt has read.
func (k *s3Key) failedOn(err error, op string) error {
	if class := s3store.Classify(err); class == s3store.NotFound || class == s3store.PreconditionFailed {
		return fmt.Errorf("%w: %w", errChanged, k.failed(err, op, k.work.Key))
	}
	return k.failed(err, op, k.work.Key)
}

func (k *s3Key) copyOf(info *minio.ObjectInfo) mirrorplan.Copy {
	etag := mirrorplan.ContentETag(info.ETag, info.Metadata.Get("X-Amz-Server-Side-Encryption"))
	c := mirrorplan.Copy{
		ID: cmp.Or(info.VersionID, mirrorplan.NullID), Fingerprint: mirrorplan.Fingerprint(info.Size, info.ETag),
		Stamp:    mirrorplan.StampOf(info.Metadata.Get("X-Amz-Meta-"+stampName), k.work.Key, info.Size, etag),
		Modified: wholeSeconds(info.LastModified), Size: info.Size, Headers: storedHeaderSum(info.Headers),
	}
	k.applyRecord(&c)
	return c
}

// readSource reads the versions whose IDs are not below the low argument, and returns the ID of the current version.
func (k *s3Key) readSource(ctx context.Context, low foci.Version) (current foci.Version, err error) {
	k.Source, k.details = nil, nil
	name := k.src.Name(k.work.Key)
	if name.Validate() != nil { // Only the destination can have such a key.
		return current, nil
	}
	for v, err := range k.src.Session.Versions(ctx, name) {
		if err != nil {
			return current, err
		}
		if current.IsZero() {
			current = v.Cursor
		}
		if v.Cursor.Less(low) {
			break
		}
		info := objmeta.VersionInfo(name.Bucket, &v)
		version, details, _ := k.versionOf(&info, v.Cursor)
		version.Marker, details.rewritten = v.DeleteMarker, mayBeRewritten(&v)
		if k.Source, k.details = append(k.Source, version), append(k.details, details); len(k.Source) > maxVersions {
			return current, errTooManyVersions
		}
		if !k.Versioned || v.Cursor == low {
			break
		}
	}
	slices.Reverse(k.Source)
	slices.Reverse(k.details)
	return current, nil
}

// versionOf describes a version of the source. The result is the same for a listed and for an opened version.
func (k *s3Key) versionOf(from *client.Info, id foci.Version) (mirrorplan.Version, s3Details, *objmeta.Attributes) {
	info := *from
	info.Appends = 0 // A listed version has no count of appends. An append is detected by the changed size.
	a := objmeta.Of(&info)
	etag := a.ETag(&info)
	v := mirrorplan.Version{
		ID: id, Fingerprint: mirrorplan.Fingerprint(info.Size, etag), Stamp: mirrorplan.StampOf(a.Metadata[stampName], info.Name.Key, info.Size, etag),
		Sum: mirrorplan.SumOf(info.Written, info.Size, a.ContentType, a.CacheControl, a.ContentDisposition, a.ContentEncoding,
			a.ContentLanguage, a.Expires, a.Redirect, queryOf(a.Metadata)),
		Folder: info.Size == 0 && strings.HasSuffix(info.Name.Key, "/"),
		Skip:   info.Encryption.Customer || k.spec.SkipEncrypted && k.exposes(info.Encryption),
	}
	tags, ok := tagsOf(a)
	details := s3Details{null: info.VersionID == client.NullVersion, customer: info.Encryption.Customer, tags: tagSum(tags), badTags: !ok}
	details.lineage = lineageOf(&info, a)
	return v, details, a
}

// exposes reports whether content with the given encryption would be copied as plain text, although the mirror's
// options do not allow that.
func (k *s3Key) exposes(e client.Encryption) bool {
	return !e.IsZero() && k.to.encryption == nil && !k.spec.AllowPlaintext
}

// queryOf encodes a map in a canonical form.
func queryOf(m map[string]string) string {
	q := url.Values{}
	for name, value := range m {
		q.Set(name, value)
	}
	return q.Encode()
}

// sourceID returns the ID that selects exactly one version of the source.
func (k *s3Key) sourceID(i int) client.VersionID {
	if k.details[i].null {
		return client.NullVersion
	}
	return client.VersionID(k.Source[i].ID.String())
}

// sourceFailed classifies an error from reading a version that the source had a moment ago.
func sourceFailed(err error) error {
	switch kind := foci.KindOf(err); {
	case err == nil:
		return nil
	case kind == foci.NotFound:
		return fmt.Errorf("%w: %w", errChanged, err)
	case kind == foci.Gone:
		return runner.Refused(fmt.Errorf("%w: %w", errChanged, err))
	case kind == foci.Corrupt:
		return runner.Refused(err)
	}
	return err
}
