package importer

import (
	"archive/zip"
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
)

// Line ends and blank lines change nothing, and no text is lost.
func FuzzParseKeys(f *testing.F) {
	f.Add("a/b\n c \r\n\nd")
	f.Fuzz(func(t *testing.T, text string) {
		keys := ParseKeys([]byte(text))
		if again := ParseKeys([]byte("\n" + strings.Join(keys, "\r\n\n"))); !slices.Equal(again, keys) || slices.Contains(keys, "") {
			t.Errorf("%q has the keys %q, and then %q", text, keys, again)
		}
		if !slices.Equal(strings.Fields(strings.Join(keys, "\n")), strings.Fields(text)) {
			t.Errorf("%q has the keys %q", text, keys)
		}
	})
}

// A drive's path may contain the bucket's name, and so may a key.
func TestDirectoriesOf(t *testing.T) {
	names := []string{"cluster.info", "host/data/data/data/a/xl.meta", "host/data" + driveFile}
	got, err := directoriesOf(names, "data")
	if err != nil || len(got) != 1 || !got["data/a"] {
		t.Errorf("the directories are %v, %v, want data/a", got, err)
	}
	if got, err := directoriesOf(names[:2], "data"); err == nil {
		t.Errorf("a file of an unknown drive gave %v", got)
	}
}

// The names of an archive do not depend on its content, a truncated stream is an error, and no input causes a panic.
func FuzzInspectResponse(f *testing.F) {
	f.Add([]byte("PK\x01\x02 and more"))
	f.Add(bytes.Repeat([]byte{1}, 33))
	f.Fuzz(func(t *testing.T, data []byte) {
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		want := []string{"a/xl.meta", "a/b/xl.meta"}
		for _, name := range want {
			file, _ := w.Create(name) // Writes to a buffer cannot fail.
			_, _ = file.Write(data)
		}
		_ = w.Close()
		if got, err := archiveNames(&archive); err != nil || !slices.Equal(got, want) {
			t.Errorf("the names are %q, %v, want %q", got, err, want)
		}
		names, _ := archiveNames(bytes.NewReader(data))
		_, _ = directoriesOf(names, "bucket")
		if r, err := newSealedReader(bytes.NewReader(data)); err == nil {
			if _, err := io.ReadAll(r); err == nil {
				t.Error("a stream without its last fragment was accepted")
			}
		}
	})
}
