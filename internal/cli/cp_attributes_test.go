package cli_test

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// A writer of the bucket cannot make a private local file accessible to other users.
func testPrivateFiles(t *testing.T) {
	makeFiles(t, "f", "d/")
	runLine(t, "put private/open/f f --meta mode=100755 --meta mtime=1700000000.1234567")
	runLine(t, "put private/bare/f f --meta mtime=1700000000.1234567")
	for _, c := range []struct {
		line, content string
		want          fs.FileMode
	}{
		{"cp foci://private/open/f d/f", "other", 0o700},
		{"cp -r foci://private/open d", "other", 0o700},
		{"sync foci://private/open d", "other", 0o700},
		{"sync foci://private/open d", "f", 0o700},
		{"cp foci://private/bare/f d/f", "other", 0o600},
		{"sync foci://private/bare d", "other", 0o600},
	} {
		writeWith(t, "d/f", []byte(c.content), 0o600, fileTime)
		if _, errs := runLine(t, c.line); strings.Contains(errs, "stays private") != (c.want == 0o700) {
			t.Errorf("foci %s prints %q", c.line, errs)
		}
		wantContent(t, "d/f", []byte("f"))
		wantAttributes(t, "d/f", c.want, fileTime)
	}
	runLine(t, "sync foci://private/open d")
	wantCounts(t, "sync foci://private/open d", oneUnchanged)
}

// A restored mode must not make the next sync fail.
func testRestrictiveModes(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("permissions do not restrict root")
	}
	for _, content := range []string{"a", "a", "b"} {
		clitest.WriteFile(t, "f", []byte(content))
		runLine(t, "put restrictive/read-only f --meta mode=100444")
		runLine(t, "put restrictive/closed f --meta mode=100000")
		runLine(t, "sync foci://restrictive d")
		wantContent(t, "d/read-only", []byte(content))
	}
	if err := os.Chmod("d/closed", 0o400); err != nil {
		t.Fatal(err)
	}
	wantContent(t, "d/closed", []byte("b"))
}

// Storing a new time keeps the rest of an object, and never affects content that was written since the
// listing.
func testMetadataUpdate(t *testing.T, s *client.Session) {
	t.Chdir(t.TempDir())
	makeFiles(t, "d/f")
	runLine(t, "bucket create update-versioned")
	runLine(t, "bucket set update-versioned --versioning enabled")
	objects := transfer.ForSession(s)
	for _, bucket := range []string{"update-plain", "update-versioned"} {
		name := foci.Name{Bucket: bucket, Key: "f"}
		putWith := func(meta string) {
			t.Helper()
			o := client.PutOptions{Meta: client.Meta([]byte(meta)), Encryption: client.Encryption{Key: "default"}}
			if _, err := s.Put(t.Context(), name, strings.NewReader("d/f"), 3, o); err != nil {
				t.Fatal(err)
			}
		}
		putWith(`{"content_type":"a/b","metadata":{"k":"v","mtime":"5"},"tags":"t=1"}`)
		wantCounts(t, "sync d foci://"+bucket, transfer.Summary{Same: 1, Updated: 1})
		info, err := s.Stat(t.Context(), name)
		if a := objmeta.Of(&info); err != nil || a.ContentType != "a/b" || a.Metadata["k"] != "v" || a.Tags != "t=1" || info.Encryption.IsZero() {
			t.Errorf("%s has the metadata %s and the encryption %v: %v", name, info.Meta, info.Encryption, err)
		}

		const foreign = `{"metadata":{"mtime":"5"},"own":1}`
		for stale, err := range objects.List(t.Context(), bucket, "", true) {
			if err != nil {
				t.Fatal(err)
			}
			putWith(`{}`)
			_ = objects.Describe(t.Context(), name, &stale, func(a *objmeta.Attributes) { a.Tags = "stale" }) // Only a versioned bucket still has the version.
		}
		if info, err := s.Stat(t.Context(), name); err != nil || string(info.Meta) != `{}` {
			t.Errorf("the later write to %s has the metadata %s: %v", name, info.Meta, err)
		}

		putWith(foreign)
		wantCounts(t, "sync d foci://"+bucket, oneUnchanged)
		if info, err := s.Stat(t.Context(), name); err != nil || string(info.Meta) != foreign {
			t.Errorf("the application's metadata of %s became %s: %v", name, info.Meta, err)
		}
	}
}
