package fscopy

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func setTempDir(t *testing.T, dir string) {
	t.Setenv("TMPDIR", dir)
	t.Setenv("TMP", dir)
}

func TestSpoolReturnsWhatWasAdded(t *testing.T) {
	dir := t.TempDir()
	setTempDir(t, dir)
	s := spool{limit: 100}
	object := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, i*7%150) }
	var spans []span
	for i := range 60 {
		at, err := s.add(object(i))
		if err != nil {
			t.Fatal(err)
		}
		spans = append(spans, at)
	}
	for i, at := range spans {
		if got, err := s.read(at); err != nil || !bytes.Equal(got, object(i)) {
			t.Errorf("object %d: %v, %v", i, got, err)
		}
	}
	if len(s.tail) > 150 {
		t.Errorf("%d bytes are in memory", len(s.tail))
	}
	s.close()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files left: %v, %v", left, err)
	}
}

func TestSpoolErrorNamesTheRemedy(t *testing.T) {
	setTempDir(t, filepath.Join(t.TempDir(), "missing"))
	s := spool{limit: 1}
	if _, err := s.add([]byte("abc")); err == nil || !strings.Contains(err.Error(), "TMPDIR") || IsDamage(err) {
		t.Errorf("error %v", err)
	}
}

func TestSpoolFileHoldsNoPlainText(t *testing.T) {
	setTempDir(t, t.TempDir())
	s := spool{limit: 100}
	defer s.close()
	secret := []byte("the name of a file in an encrypted file system")
	for range 10 {
		if _, err := s.add(secret); err != nil {
			t.Fatal(err)
		}
	}
	stored := make([]byte, s.written)
	if _, err := s.file.ReadAt(stored, 0); err != nil || len(stored) < len(secret) || bytes.Contains(stored, secret) {
		t.Errorf("the temporary file holds %q, %v", stored, err)
	}
}
