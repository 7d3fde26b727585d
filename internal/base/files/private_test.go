package files

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func exposureOf(t *testing.T, name string) *Exposure {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	exposure, err := Exposed(f, name)
	if err != nil {
		t.Fatal(err)
	}
	return exposure
}

func TestPrivateTempIsNotExposed(t *testing.T) {
	f, err := CreatePrivateTemp(t.TempDir(), "secret.*.tmp")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if exposure := exposureOf(t, f.Name()); exposure != nil {
		t.Errorf("a new private file is exposed: %+v", exposure)
	}
}

func TestMakePrivate(t *testing.T) {
	name := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if runtime.GOOS != "windows" {
		if err := os.Chmod(name, 0o644); err != nil {
			t.Fatal(err)
		}
		want := Exposure{Detail: "mode 0644", Fix: "chmod 600 " + name}
		if got := exposureOf(t, name); got == nil || *got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	if err := MakePrivate(name); err != nil {
		t.Fatal(err)
	}
	if exposure := exposureOf(t, name); exposure != nil {
		t.Errorf("the file is still exposed: %+v", exposure)
	}
}

func TestSyncDirReportsFailure(t *testing.T) {
	dir := t.TempDir()
	if err := SyncDir(dir); err != nil {
		t.Error(err)
	}
	if err := SyncDir(filepath.Join(dir, "missing")); !os.IsNotExist(err) {
		t.Errorf("syncing a missing directory: got %v, want that it does not exist", err)
	}
}
