package importer

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
)

const (
	// maxSearchedVersions limits the search of MinIO's drives to listings with at most this many versions. MinIO
	// collects all matching paths in memory, and then sends the metadata file of each object from each drive.
	maxSearchedVersions = 10_000
	// maxSearches limits how often MinIO is asked to search for one bucket.
	maxSearches = 3
	// maxSigns limits the signs of hidden keys that are reported for a bucket.
	maxSigns = 1000
)

// keySearch is the state of the search for a bucket's hidden keys. Only the signs field is used concurrently.
type keySearch struct {
	started  map[string]bool // started holds the keys that the listings have shown, until the versions field exceeds its limit.
	versions int             // versions counts the entries of the source's listing.
	complete bool            // complete reports that the search has succeeded.

	mu    sync.Mutex
	signs []Finding // signs holds the failures to report unless the search succeeds.
}

// add records a key that the listing of the source or of Foci has shown.
func (s *keySearch) add(k *keySync) {
	if s.started == nil {
		s.started = map[string]bool{}
	}
	s.versions += len(k.listed)
	if s.versions <= maxSearchedVersions && len(s.started) < maxInspectedFiles {
		s.started[k.key] = true
	}
}

// suspect records a sign of hidden keys.
func (s *keySearch) suspect(key, message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.signs) < maxSigns {
		s.signs = append(s.signs, Finding{Kind: Failed, Key: key, Message: message + "; " + hiddenKeysRemedy})
	}
}

// startHidden calls start for each key that MinIO has on its drives but has not listed. If the search is impossible,
// startHidden reports the bucket as unverified.
func (b *bucket) startHidden(ctx context.Context, start func(*keySync) error) error {
	keys, err := b.searchDrives(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		b.reportf(Unverified, "keys may be missing in Foci: MinIO does not list a key such as a/b while the object a exists, "+
			"and the import cannot search for such keys (%v); %s", err, hiddenKeysRemedy)
		return nil
	}
	b.search.complete = true
	for _, key := range keys {
		if err := start(&keySync{key: key, stale: true}); err != nil {
			return err
		}
	}
	return nil
}

// searchDrives returns the sorted keys that the listings have not shown, and that may lie below an object.
func (b *bucket) searchDrives(ctx context.Context) (keys []string, err error) {
	switch {
	case b.Quick:
		return nil, errors.New("--quick skips the search")
	case b.search.versions > maxSearchedVersions || len(b.search.started) == maxInspectedFiles:
		return nil, fmt.Errorf("a search of more than %d versions would overload MinIO", maxSearchedVersions)
	case b.Prefix != "" && !strings.HasSuffix(b.Prefix, "/"), strings.ContainsAny(b.Prefix, `*?[\`):
		return nil, errors.New(`the search needs a prefix that ends with a slash and has none of the characters *?[\`)
	}
	directories, err := b.storedDirectories(ctx)
	if err != nil {
		return nil, err
	}
	for directory := range directories {
		key := directory
		if folder, ok := strings.CutSuffix(directory, "__XLDIR__"); ok {
			key = folder + "/"
		}
		if b.search.started[key] || !strings.HasPrefix(key, b.Prefix) {
			continue
		}
		// With a prefix, the object that hides a key can lie outside the search.
		if b.Prefix != "" || hasAncestor(directories, directory) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys, nil
}

// storedDirectories returns the directories of the objects on MinIO's drives. MinIO can return an empty result if an object
// is deleted during the search. The search is therefore repeated after an empty result, unless the listing was also empty.
func (b *bucket) storedDirectories(ctx context.Context) (map[string]bool, error) {
	for range maxSearches {
		directories, err := b.source.objectDirectories(ctx, b.from, b.Prefix)
		if err != nil {
			return nil, fmt.Errorf("MinIO's call inspect-data, which needs the right admin:InspectData, has failed: %w", err)
		}
		if len(directories) > 0 || b.search.versions == 0 {
			return directories, nil
		}
	}
	return nil, errors.New("MinIO's call inspect-data has not even found the listed keys")
}

func hasAncestor(directories map[string]bool, directory string) bool {
	for strings.Contains(strings.Trim(directory, "/"), "/") {
		directory = path.Dir(directory)
		if directories[directory] {
			return true
		}
	}
	return false
}

// reportSigns reports the signs of hidden keys, unless the search has found all keys. Call it after all keys are synced.
func (b *bucket) reportSigns() {
	if b.search.complete {
		return
	}
	for _, f := range b.search.signs {
		b.report(f)
	}
}
