package backup

import (
	"bytes"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// There are more copies than token ranges, so some copies follow each other in a file.
func TestManyCopiesOfOneObject(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	_, from := start(t, 1, 1)
	ctx, s, dir, content := t.Context(), from.Session(client.SessionOptions{}), t.TempDir(), random(1000, 1)
	u, err := s.Upload(key("original"))
	must(t, err)
	_, err = u.Part(ctx, 1, bytes.NewReader(content), int64(len(content)))
	must(t, err)
	_, err = u.Complete(ctx, nil, client.PutOptions{})
	must(t, err)
	must(t, from.SetBucket(ctx, "books", client.BucketSettings{Quota: &client.Quota{Objects: 1000}})) // This change allows sharing.
	for i := range 2 * numRanges {
		if r, err := s.Copy(ctx, key("copy%d", i), key("original"), client.CopyOptions{}); err != nil || !r.Shared {
			t.Fatalf("copy %d: %+v, %v", i, r, err)
		}
	}
	saved, err := Save(ctx, from, dir, Options{})
	must(t, err)
	if saved.Chunks != saved.Live { // Release 0.3.1 calls a file damaged unless each object has its own chunks.
		t.Errorf("the backup has %d chunks for %d objects", saved.Chunks, saved.Live)
	}
	_, to := start(t, 1, 1)
	_, err = Restore(ctx, to, dir, Options{})
	must(t, err)
	restored := stateOf(t, to.Session(client.SessionOptions{}), "books").content
	for k, got := range restored {
		if got != string(content) {
			t.Errorf("%s has other content", k)
		}
	}
	if len(restored) != 2*numRanges+1 {
		t.Errorf("%d objects were restored", len(restored))
	}
}
