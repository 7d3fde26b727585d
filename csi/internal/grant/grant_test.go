package grant

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/transport/auth"
)

func FuzzGrant(f *testing.F) {
	key, err := LoadNodeKey(filepath.Join(f.TempDir(), "node.key"))
	if err != nil {
		f.Fatal(err)
	}
	id := key.NodeID(strings.Repeat("n", 253))
	node, err := ParseNodeID(id)
	if err != nil || len(id) > 128 {
		f.Fatalf("the node ID %q is unusable: %v", id, err)
	}
	issued, err := node.Issue(authtest.Authority(f, auth.Key{1}), "home/ann", "home", true)
	credential, _ := key.Open("home/ann", issued)
	if err != nil || !bytes.Contains(credential, []byte(`rights "home=r"`)) {
		f.Fatalf("the grant has no read-only credential: %v", err)
	}
	f.Add("home/ann", issued)
	f.Add("home", issued)
	f.Add(id, issued[:len(issued)/2])
	f.Fuzz(func(t *testing.T, text, grant string) {
		if opened, err := key.Open(text, grant); err == nil && (text != "home/ann" || !bytes.Equal(opened, credential)) {
			t.Errorf("opened an altered grant for %q", text)
		}
		if _, err := ParseNodeID(text); err != nil && foci.KindOf(err) != foci.NotFound {
			t.Errorf("the node ID %q gives %v", text, err)
		}
	})
}
