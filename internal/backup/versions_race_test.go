package backup

import (
	"bytes"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestSaveWhileVersionsChange replaces the current version while the last page of the object's log is
// being saved, and then deletes the successor. The Keep fact of the replaced version now lies in the
// part of the log that was already read, and no remaining record implies that fact.
func TestSaveWhileVersionsChange(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		_, from := start(t, 1)
		ctx, s, n := t.Context(), from.Session(client.SessionOptions{}), key("many")
		put(t, s, n, nil)
		if err := from.SetBucket(ctx, n.Bucket, client.BucketSettings{Versioning: client.VersioningEnabled}); err != nil {
			t.Fatal(err)
		}
		for range wire.MaxFetchEntries/2 + 10 { // with their facts, these versions fill more than one page
			put(t, s, n, nil)
		}
		content := bytes.Repeat([]byte("last"), 1<<19)
		last := put(t, s, n, content)

		var progress Progress
		var once sync.Once
		reached, changed := make(chan struct{}), make(chan struct{})
		fs := vfs.WithErrors(vfs.OS(), func(op vfs.Op) error {
			if op.Kind == errorfs.OpFileWrite && progress.Bytes.Load() >= 2<<20 {
				once.Do(func() { close(reached) })
				select {
				case <-changed:
				case <-ctx.Done():
				}
			}
			return nil
		})
		dir, saved := t.TempDir(), make(chan error, 1)
		go func() {
			_, err := Save(ctx, from, dir, Options{fs: fs, Progress: &progress})
			saved <- err
		}()
		testwait.Receive(t, time.Minute, "the last version is being saved", reached)
		successor := put(t, s, n, []byte("deleted"))
		put(t, s, n, []byte("current"))
		check[client.ObjectVersion](t)(s.DeleteVersion(ctx, n, successor.VersionID))
		close(changed)
		if err := <-saved; err != nil {
			t.Fatal(err)
		}

		_, to := start(t, 1)
		check[Report](t)(Restore(ctx, to, dir, Options{}))
		var restored []client.VersionID
		for v, err := range to.Session(client.SessionOptions{}).ListVersions(ctx, n.Bucket, client.ListVersionsOptions{}) {
			must(t, err)
			restored = append(restored, v.ID)
		}
		if !slices.Contains(restored, last.VersionID) {
			t.Fatalf("version %s was acknowledged before the backup, but is not among the %d restored versions", last.VersionID, len(restored))
		}
		r := check[*client.Reader](t)(to.Session(client.SessionOptions{}).Get(ctx, n, client.GetOptions{VersionID: last.VersionID}))
		defer r.Close()
		if !bytes.Equal(check[[]byte](t)(io.ReadAll(r)), content) {
			t.Errorf("version %s has other content", last.VersionID)
		}
	})
}
