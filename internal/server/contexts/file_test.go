package contexts

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestContextsAreTheirUsersOnly: the file is written for its user alone, and one that
// others reach, or that is no file, is refused and not waited for.
func TestContextsAreTheirUsersOnly(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config", folder, fileName)
	change := func() {
		t.Helper()
		if err := update(path, func(a *All) error { return a.Add(Context{Name: "c", Remotes: []string{"10.0.0.1"}}) }); err != nil {
			t.Fatal(err)
		}
	}
	change()
	for p, want := range map[string]fs.FileMode{path: 0o600, filepath.Dir(path): 0o700} {
		if info, err := os.Stat(p); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: mode %v, want %v: %v", p, info.Mode().Perm(), want, err)
		}
	}
	for name, spoil := range map[string]func() error{
		"readable by others":  func() error { return os.Chmod(path, 0o604) },
		"writable by a group": func() error { return os.Chmod(path, 0o620) },
		"a link":              func() error { return os.Symlink("/dev/null", path) },
		"a pipe":              func() error { return syscall.Mkfifo(path, 0o600) },
		"a folder":            func() error { return os.Mkdir(path, 0o700) },
		"another user's": func() error {
			if os.Geteuid() != 0 {
				return os.Chmod(path, 0o666) // only root can give files away
			}
			return os.Chown(path, 4711, 0)
		},
	} {
		change()
		if strings.HasPrefix(name, "a ") {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		err := testwait.Return(t, time.Minute, "loading "+name, func() error { _, err := load(path); return err })
		if foci.KindOf(err) != foci.Invalid || err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "remove the file") {
			t.Errorf("%s: %v", name, err)
		}
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLocalContextsEnd: a local cluster is forgotten once its credential is gone.
func TestLocalContextsEnd(t *testing.T) {
	dir := t.TempDir()
	path, proof := filepath.Join(dir, fileName), filepath.Join(dir, "client.credential")
	if err := os.WriteFile(proof, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for i, c := range []Context{
		{Name: "local", Remotes: []string{"127.0.0.1"}, Credential: proof, Local: true},
		{Name: "far", Remotes: []string{"10.0.0.1"}, Credential: proof},
	} {
		if err := update(path, func(a *All) error { return a.Add(c) }); err != nil {
			t.Fatal(i, err)
		}
	}
	if err := os.Remove(proof); err != nil {
		t.Fatal(err)
	}
	if err := update(path, func(*All) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if a, err := load(path); err != nil || a.Named("local") != nil || a.Named("far") == nil {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestHostileContexts(t *testing.T) {
	one := func(name, remote, credential string) string {
		return fmt.Sprintf(`{"contexts":[{"name":%q,"remotes":[%q],"credential":%q}]}`, name, remote, credential)
	}
	for text, good := range map[string]bool{
		`{"contexts":[]}`: true, one("a", "127.0.0.1:1", "/a"): true, one("a", "node1", ""): true,
		"": false, "[]": false, `{"contexts":[]}{}`: false, `{"context":[]}`: false, strings.Repeat("[", 100_000): false,
		one("", "node1", ""): false, one("../a", "node1", ""): false, one("a", "a b", ""): false, one("a", "node1", "a"): false,
		one("a", "node1", "/"+strings.Repeat("x", maxPath)):                             false,
		`{"contexts":[{"name":"a","remotes":[]}]}`:                                      false,
		`{"contexts":[` + strings.Repeat(`{"name":"a","remotes":["a"]},`, 300) + `{}]}`: false,
	} {
		if _, err := parse([]byte(text)); (err == nil) != good {
			t.Errorf("%.80q: %v", text, err)
		}
	}
	path := filepath.Join(t.TempDir(), fileName)
	if err := os.WriteFile(path, make([]byte, maxFile+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := load(path); err == nil || !strings.Contains(err.Error(), "is larger than") {
		t.Errorf("too large: %v", err)
	}
}
