package backup

import (
	"bytes"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestRestoreDropsPartsOfOpenUploads checks that a restored multipart upload lists no parts. A
// backup lacks their chunks, so completing the upload would make an object that cannot be read.
func TestRestoreDropsPartsOfOpenUploads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, dir := t.Context(), t.TempDir()
		_, from := start(t, 1)
		u := openUpload(t, from, "open")
		if _, err := Save(ctx, from, dir, Options{}); err != nil {
			t.Fatal(err)
		}

		_, to := start(t, 1)
		if _, err := Restore(ctx, to, dir, Options{}); err != nil {
			t.Fatal(err)
		}
		restored := upload.Store{Session: to.Session(client.SessionOptions{})}
		if _, err := restored.Find(ctx, u.Name, u.ID); err != nil {
			t.Errorf("the upload cannot be continued: %v", err)
		}
		for p, err := range restored.Parts(ctx, u.ID, 0) {
			t.Errorf("the restored upload lists a part: %+v, %v", p, err)
		}
	})
}

// TestResumedRestoreKeepsNewParts checks that a resumed restore does not remove a part that was
// uploaded to the new cluster after the first run.
func TestResumedRestoreKeepsNewParts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, dir := t.Context(), t.TempDir()
		_, from := start(t, 1)
		old := openUpload(t, from, "old")
		if _, err := Save(ctx, from, dir, Options{}); err != nil {
			t.Fatal(err)
		}

		// The first run is interrupted after it has loaded all files.
		_, to := start(t, 1)
		s := to.Session(client.SessionOptions{})
		first := newRestoring(to, open(t, repo.Directory(dir), ""), Options{})
		if err := first.begin(ctx, s); err != nil {
			t.Fatal(err)
		}
		if err := first.loadAll(ctx); err != nil {
			t.Fatal(err)
		}
		fresh := openUpload(t, to, "fresh")
		if _, err := Restore(ctx, to, dir, Options{}); err != nil {
			t.Fatal(err)
		}
		for u, want := range map[*upload.Upload]int{old: 0, fresh: 1} {
			got := 0
			for _, err := range (upload.Store{Session: s}).Parts(ctx, u.ID, 0) {
				if err != nil {
					t.Fatal(err)
				}
				got++
			}
			if got != want {
				t.Errorf("the upload of %v has %d parts, want %d", u.Name, got, want)
			}
		}
	})
}

// openUpload begins an S3 multipart upload and stores one part.
func openUpload(t *testing.T, c *client.Client, name string) *upload.Upload {
	t.Helper()
	ctx, store := t.Context(), upload.Store{Session: c.Session(client.SessionOptions{})}
	u := &upload.Upload{Name: key("%s", name)}
	if err := store.Begin(ctx, u); err != nil {
		t.Fatal(err)
	}
	chunks, err := store.Upload(u.Name)
	if err != nil {
		t.Fatal(err)
	}
	part, err := chunks.Part(ctx, 1, bytes.NewReader(random(100, 1)), 100)
	if err == nil {
		_, err = store.AddPart(ctx, u.ID, &upload.Part{Part: part}, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return u
}
