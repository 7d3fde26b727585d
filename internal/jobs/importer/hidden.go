package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/remote/s3store"
)

// MinIO stores an object as a directory, and its listings never look inside such a directory. If the objects "a" and
// "a/b" both exist, MinIO therefore serves "a/b" but does not list it. No S3 request finds such a key without its name,
// so an import takes these steps:
//
//  1. It accepts the hidden keys in [Options.HiddenKeys].
//  2. Without that list, it asks MinIO to search its drives (search.go), which needs an administrator's right and a small bucket.
//  3. Without that search, it reports the bucket as unverified. It also fails at any sign that keys are hidden. The
//     signs are a folder marker without a trailing slash, a known key that is missing from the listing, and a selected
//     prefix that lies directly below an object.
//  4. It asks for a key by name before it concludes that the key is gone.

const (
	hiddenKeysHelp   = "see \"Keys that MinIO hides\" in docs/manual/moving-in.md"
	hiddenKeysRemedy = "name the hidden keys with --hidden-keys, and " + hiddenKeysHelp
)

// ParseKeys returns the keys in a text with one key on each line. It ignores blank lines, and keeps the spaces of a key.
func ParseKeys(text []byte) (keys []string) {
	for line := range strings.Lines(string(text)) {
		if key := strings.TrimRight(line, "\r\n"); strings.TrimSpace(key) != "" {
			keys = append(keys, key)
		}
	}
	return keys
}

// current returns the current version or delete marker of a key without listing the key, or nil if the key has neither. A
// delete marker has no time.
func (s *source) current(ctx context.Context, bucket, key string) (*entry, error) {
	info, err := s.store.Stat(ctx, bucket, key, minio.StatObjectOptions{})
	switch {
	case info.IsDeleteMarker:
		return &entry{id: cmp.Or(info.VersionID, nullID), marker: true, latest: true}, nil
	case revealsNothing(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	// The header gives the time in whole seconds. Use the end of that second, so that the version sorts above the older
	// versions of the same second.
	at := time.UnixMilli(max(info.LastModified.UnixMilli(), 0)).Add(time.Second - time.Millisecond)
	return &entry{id: cmp.Or(info.VersionID, nullID), time: at.UnixNano(), etag: info.ETag, size: info.Size, latest: true}, nil
}

// revealsNothing reports whether a HEAD request has failed because the key is missing, or because the store lacks that call.
func revealsNothing(err error) bool {
	class := s3store.Classify(err)
	return class == s3store.NotFound || class == s3store.Unsupported
}

// mayMissKeys reports whether the source hides keys from its listings, and the operator has not supplied those keys.
func (b *bucket) mayMissKeys() bool { return b.source.isMinIO.Load() && b.HiddenKeys == nil }

// checkForHiding records a sign of hidden keys if a synced key suggests that the source's listing omits other keys.
func (k *keySync) checkForHiding(ctx context.Context) {
	if !k.mayMissKeys() || k.incomplete {
		return
	}
	if k.hidden {
		k.search.suspect(k.key, "MinIO has stopped listing this key, so other keys in its folder may be missing in Foci")
		return
	}
	switch marker, err := k.isFolderMarker(ctx); {
	case err != nil:
		k.fail(ctx, nil, fmt.Errorf("cannot check whether the object is a folder marker that hides other keys: %w", err))
	case marker:
		k.search.suspect(k.key, "MinIO lists no key below this folder marker, so any content of the folder is missing in Foci")
	}
}

// isFolderMarker reports whether the current version is empty and has a type such as application/x-directory, although its key
// does not end with a slash.
func (k *keySync) isFolderMarker(ctx context.Context) (bool, error) {
	isEmpty := func(e entry) bool { return e.latest && !e.marker && e.size == 0 }
	if strings.HasSuffix(k.key, "/") || !slices.ContainsFunc(k.listed, isEmpty) {
		return false, nil
	}
	info, err := k.source.store.Stat(ctx, k.from, k.key, minio.StatObjectOptions{})
	if info.IsDeleteMarker || revealsNothing(err) {
		return false, nil
	}
	return strings.Contains(info.ContentType, "-directory"), err
}

// checkPrefix records a sign of hidden keys if an object hides the selected prefix. Call it after a request to the
// source has succeeded.
func (b *bucket) checkPrefix(ctx context.Context) error {
	if !b.mayMissKeys() {
		return nil
	}
	end := strings.LastIndexByte(b.Prefix, '/')
	if end <= 0 {
		return nil
	}
	folder, err := b.source.current(ctx, b.from, b.Prefix[:end])
	if folder != nil {
		b.search.suspect("", fmt.Sprintf("MinIO lists no key with this prefix, because it has the object %q", b.Prefix[:end]))
	}
	return err
}

// joinWithHidden calls the walk function. It then calls the start function for each hidden key that the walk has not
// started.
func (b *bucket) joinWithHidden(ctx context.Context, start func(*keySync) error, walk func(start func(*keySync) error) error) error {
	rest := map[string]bool{}
	for _, key := range b.HiddenKeys {
		rest[key] = true
	}
	err := walk(func(k *keySync) error {
		delete(rest, k.key)
		if b.mayMissKeys() {
			b.search.add(k)
		}
		return start(k)
	})
	if b.HiddenKeys != nil && len(b.HiddenKeys) == 0 {
		b.reportf(Note, "the file of --hidden-keys is empty, so the import assumes that the source lists every key")
	}
	if err == nil && b.mayMissKeys() {
		return b.startHidden(ctx, start)
	}
	for _, key := range slices.Sorted(maps.Keys(rest)) {
		if err == nil {
			err = start(&keySync{key: key, stale: true, named: true})
		}
	}
	return err
}

// findHidden requests a key by name if even a listing of that one key does not show it. If the key has content,
// findHidden sets k.listed to its current version. It reports whether the key needs to be synced.
func (k *keySync) findHidden(ctx context.Context) (sync bool, err error) {
	e, err := k.source.current(ctx, k.from, k.key)
	switch {
	case err != nil:
		return false, fmt.Errorf("cannot check whether the source still has the key: %w", err)
	case e == nil && k.named && k.key != strings.TrimSpace(k.key):
		return false, errors.New("the source does not have this key; remove the spaces around the key in the file of --hidden-keys")
	case e == nil && k.named:
		return false, errors.New("the key is in the file of --hidden-keys, but the source does not have it")
	case e == nil:
		return true, nil
	}
	// The key may also have been created just after its listing.
	if k.listed, err = k.source.versionsOf(ctx, k.from, k.key, k.sourceVersioned); err != nil || len(k.listed) > 0 {
		return err == nil, err
	}
	if k.sourceVersioned && !k.hidden {
		k.reportOn(nil, Omitted, "the noncurrent versions, if there are any: the source does not list this key; "+hiddenKeysHelp)
	}
	k.hidden = true
	if !e.marker {
		e.adoptTime(k.have)
		k.listed = []entry{*e}
		return true, nil
	}
	if len(k.have) > 0 && !k.have[0].marker {
		return false, errors.New("the source has deleted the key, but does not list the delete marker; delete the key in Foci too")
	}
	return false, nil
}

// adoptTime gives a source version the exact time of its copy in Foci. An earlier run may have made that copy while the
// source still listed the key.
func (e *entry) adoptTime(have []held) {
	for i := range have {
		exact := *e
		exact.time = have[i].written - have[i].written%int64(time.Millisecond)
		if have[i].ours && exact.fingerprint() == have[i].fingerprint {
			*e = exact
			return
		}
	}
}
