package focifs_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestDiskCacheOptions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, dir, content := newFixture(t, focifs.CreateOptions{}), t.TempDir(), randomBytes(1, 500_000)
		for _, o := range []focifs.Options{{DiskCacheBytes: 1 << 30}, {DiskCacheEncrypted: true}, {DiskCache: dir, DiskCacheBytes: -1}} {
			wantError(t, "Open", errorOf(focifs.Open(t.Context(), x.admin, bucket, o)), foci.Invalid)
		}
		writer := x.open(focifs.Options{})
		must(t, errors.Join(writer.WriteFile("file", content, 0o644), writer.Close()))
		wantContent(t, x.open(focifs.Options{DiskCache: dir}), "file", content)
		testwait.True(t, patience, "an entry in the cache", func() bool {
			entries, _ := filepath.Glob(dir + "/*/*/*") // The pattern is valid.
			return len(entries) > 0
		})
	})
}
