package s3repo

import (
	"context"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/remote/s3store"
)

// maxNames limits the number of names that the search for a hidden folder lists in one folder.
const maxNames = 5000

// HidingObject returns the key of an object that hides a folder of the repository, or "". MinIO lists nothing below a
// folder while any version or delete marker has the folder's name. HidingObject ignores errors, because a key pair need not
// have the right to list versions.
func (s *Store) HidingObject(ctx context.Context) string {
	top := s.firstKeys(ctx, s.Prefix, maxNames)
	if root := strings.TrimSuffix(s.Prefix, "/"); len(top) == 0 {
		if root != "" && slices.Contains(s.firstKeys(ctx, root, 1), root) {
			return root
		}
		return ""
	}
	for _, dir := range []string{"backups", "keys", "data"} {
		if s.hides(ctx, s.Prefix+dir, top) {
			return s.Prefix + dir
		}
	}
	parts := s.firstKeys(ctx, s.Prefix+"data/", maxNames)
	for _, key := range parts {
		// The name of each part has an underscore and no dot, unlike the files that a NAS adds.
		name := strings.TrimPrefix(key, s.Prefix)
		if strings.Contains(name, "_") && !strings.ContainsAny(name, ".@") && !strings.HasSuffix(name, "/") && s.hides(ctx, key, parts) {
			return key
		}
	}
	return ""
}

// hides reports whether a listing has an object with a key, and the store lists nothing below that key.
func (s *Store) hides(ctx context.Context, key string, listing []string) bool {
	return slices.Contains(listing, key) && len(s.firstKeys(ctx, key+"/", 1)) == 0
}

// firstKeys returns up to n keys and folders with a prefix, including deleted keys. It lists only one level.
func (s *Store) firstKeys(ctx context.Context, prefix string, n int) (keys []string) {
	for entry, err := range s.S3.List(ctx, s.Bucket, s3store.ListOptions{Prefix: prefix, Versions: true, Folders: true}) {
		if err != nil {
			break
		}
		if keys = append(keys, entry.Key); len(keys) == n {
			break
		}
	}
	return keys
}
