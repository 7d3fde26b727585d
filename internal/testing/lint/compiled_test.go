package lint

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestPebbleIsCompiledByItsUsers covers that packages which know a backend or a keeper do
// not compile the generic code of Pebble: it took a third of the time of building them.
func TestPebbleIsCompiledByItsUsers(t *testing.T) {
	testmain.Slow(t)
	for pkg, want := range map[string]bool{"internal/storage/index": true, "internal/node": false} {
		list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", "./"+pkg)
		list.Dir, list.Env = "../../..", append(os.Environ(), "CGO_ENABLED=0")
		path, err := list.Output()
		if err != nil {
			t.Fatal(err)
		}
		archive, err := os.ReadFile(strings.TrimSpace(string(path)))
		if err != nil {
			t.Fatal(err)
		}
		if has := bytes.Contains(archive, []byte("pebble/v2/internal/manifest.(*btree[")); has != want {
			t.Errorf("%s: compiles generic code of Pebble: %t, want %t; see index.Index", pkg, has, want)
		}
	}
}
