package identity

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// FuzzLoad checks that node.json is either refused or names a cluster and a node. A file that
// counted as missing would give the node a new identity.
func FuzzLoad(f *testing.F) {
	valid := `{"cluster":"c","node":"` + foci.NodeID{1}.String() + `","incarnation":7}`
	for _, seed := range []string{valid, "\ufeff" + valid + "\r\n", valid[:20], "", "null", `{"cluster":"c"}`, "\xff\xfe{\x00}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		fs := vfs.NewCrashable()
		if err := vfs.MkdirAll(fs, "/d"); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFile(fs, "/d/"+File, text); err != nil {
			t.Fatal(err)
		}
		id, found, err := Load(fs, "/d")
		if err != nil {
			return
		}
		if !found || id.Cluster == "" || id.Node.IsZero() {
			t.Fatalf("found is %v, and the identity is %+v", found, id)
		}
		if err := id.Save(fs, "/d"); err != nil {
			t.Fatal(err)
		}
		again, _, err := Load(fs, "/d")
		if err != nil || again.Cluster != id.Cluster || again.Node != id.Node || again.Incarnation != id.Incarnation {
			t.Fatalf("saved %+v, loaded %+v, %v", id, again, err)
		}
	})
}
