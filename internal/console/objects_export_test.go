package console

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// addExport exports the directory pub of a new file system as the bucket "exported".
func (f *fixture) addExport(t *testing.T) {
	ctx, c := t.Context(), f.session.Client()
	if err := volume.Create(ctx, c, "files", volume.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	m, err := focifs.Open(ctx, c, "files", focifs.Options{WriteBack: true})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(m.MkdirAll("pub/many", 0o755), m.WriteFile("outside", []byte("hidden"), 0o644), m.WriteFile("pub/private", []byte("hidden"), 0o600),
		m.WriteFile("pub/note.txt", []byte("a short note"), 0o644), m.WriteFile("pub/picture", append([]byte("GIF89a"), bytes.Repeat([]byte{0}, 5000)...), 0o644))
	for i := range folderPageSize + 1 {
		err = errors.Join(err, m.WriteFile(fmt.Sprintf("pub/many/%03d", i), nil, 0o644))
	}
	if err := errors.Join(err, m.Close(), c.AddExport(ctx, "exported", "files", 54321, 54321, client.ExportOptions{Directory: "pub"})); err != nil {
		t.Fatal(err)
	}
}

func testExport(t *testing.T, c *testCluster, f *fixture) {
	f.addExport(t)
	root, note := folderQuery{Bucket: "exported"}, refOf("exported", "note.txt")
	folder := f.get(t, root.URL())
	folder.want(t, http.StatusOK, "Read-only export", "note.txt", "many/", "Download folder")
	folder.wantNot(t, "private", "outside", "upload-files", "Delete selected")
	if files := f.crawl(t, folderQuery{Bucket: "exported", Prefix: "many/"}.URL()); len(files) != folderPageSize+1 {
		t.Errorf("the pages list %d files, want %d", len(files), folderPageSize+1)
	}

	page := f.get(t, note.URL("object"))
	page.want(t, http.StatusOK, "a short note", "text/plain", "Create link")
	page.wantNot(t, "/buckets/delete", "Edit tags", "Appends")
	f.do(t, "GET", note.URL("download"), nil, "Range", "bytes=2-6").want(t, http.StatusPartialContent, "short")
	f.get(t, refOf("exported", "picture").URL("image")).want(t, http.StatusOK, "GIF89a")
	f.get(t, root.urlOf("/buckets/archive")).want(t, http.StatusOK, "a short note", "many/100")
	f.get(t, refOf("exported", "private").URL("download")).want(t, http.StatusForbidden)
	f.get(t, refOf("exported", "../outside").URL("download")).want(t, http.StatusNotFound)
	f.upload(t, "POST", uploadURL(refOf("exported", "new")), strings.NewReader("x"), uploadFailed, "read-only export")

	settings := f.get(t, "/buckets/settings?bucket=exported")
	settings.want(t, http.StatusOK, "user 54321", "foci fs export rm exported")
	settings.wantNot(t, "Save settings")

	for _, allowed := range []string{"exported=r", "files=r"} {
		c.console(t, allowed).get(t, note.URL("download")).want(t, http.StatusForbidden)
	}
	c.console(t, "exported=r,files=r").get(t, note.URL("download")).want(t, http.StatusOK, "a short note")
}
