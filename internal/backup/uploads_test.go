package backup

import (
	"bytes"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/upload"
)

// TestRestoreDropsPartsOfOpenUploads checks that a restored multipart upload lists no parts. A
// backup lacks their chunks, so completing the upload would make an object that cannot be read.
func TestRestoreDropsPartsOfOpenUploads(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	_, from := start(t, 1, 1)
	saved := upload.Store{Session: from.Session(client.SessionOptions{})}
	u := &upload.Upload{Name: key("open")}
	if err := saved.Begin(ctx, u); err != nil {
		t.Fatal(err)
	}
	chunks, err := saved.Upload(u.Name)
	if err != nil {
		t.Fatal(err)
	}
	part, err := chunks.Part(ctx, 1, bytes.NewReader(random(100, 1)), 100)
	if err == nil {
		err = saved.AddPart(ctx, u.ID, &upload.Part{Part: part})
	}
	if err == nil {
		_, err = Save(ctx, from, dir, Options{})
	}
	if err != nil {
		t.Fatal(err)
	}

	_, to := start(t, 1, 1)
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
}
