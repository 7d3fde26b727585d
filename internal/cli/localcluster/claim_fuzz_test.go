package localcluster

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci"
)

// FuzzClaim checks that cluster.json is either accepted or refused as invalid, and never rewritten.
func FuzzClaim(f *testing.F) {
	const valid = `{"cluster":"c","nodes":3,"groups":3,"port":7000,"key":true}`
	for _, seed := range []string{valid, "\ufeff" + valid + "\r\n", valid[:20], "", "null", `{"nodes":-1}`, "\xff\xfe{\x00}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		spec := Spec{Cluster: "c", Nodes: 3, Groups: 3, Port: 7000, Key: true, Dir: t.TempDir()}
		path := filepath.Join(spec.Dir, clusterFile)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		accepted := false
		err := spec.claim(func() error { accepted = true; return nil })
		if accepted != (err == nil) || err != nil && foci.KindOf(err) != foci.Invalid {
			t.Fatalf("accepted is %v, and the error is %v", accepted, err)
		}
		if err != nil && string(bytes.TrimRight(bytes.TrimPrefix(text, []byte("\ufeff")), "\r\n")) == valid {
			t.Fatalf("a valid file is refused: %v", err)
		}
		if after, err := os.ReadFile(path); err != nil || !bytes.Equal(after, text) {
			t.Fatalf("the file changed to %q, %v", after, err)
		}
	})
}
