package mounter

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestRenewedCredentialOutlastsItsMount(t *testing.T) {
	d, now := credentialDir(t.TempDir()), time.Now()
	used, err1 := d.store([]byte("granted"), now)
	unused, err2 := d.store([]byte("other"), now)
	if err := errors.Join(err1, err2, os.WriteFile(used, []byte("renewed"), 0o600)); err != nil {
		t.Fatal(err)
	}
	now = now.Add(100 * 24 * time.Hour)
	if err := errors.Join(d.sweep([]string{used}, now), d.sweep(nil, now.Add(credentialRetention-time.Minute))); err != nil {
		t.Fatal(err)
	}
	path, err1 := d.store([]byte("granted"), now)
	if text, err2 := os.ReadFile(path); string(text) != "renewed" {
		t.Errorf("the next mount gets %q (%v)", text, errors.Join(err1, err2))
	}
	if _, err := os.Stat(unused); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the unused credential stays: %v", err)
	}
}

func TestRequestWithAnUnknownFieldIsRefused(t *testing.T) {
	if q, err := readRequest(bytes.NewBufferString(`{"dir":"/a","force":true}`)); err == nil {
		t.Errorf("got %+v", q)
	}
}

func FuzzRequest(f *testing.F) {
	f.Add([]byte(`{"dir":"/a","mount":{"source":"home","connection":["--remote=a:1"],"credential":"AA=="}}`))
	f.Add([]byte(`{"dir":"a/../b"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if q, err := readRequest(bytes.NewReader(data)); err == nil && !filepath.IsAbs(q.Dir) {
			t.Errorf("accepted the mount point %q", q.Dir)
		}
	})
}
