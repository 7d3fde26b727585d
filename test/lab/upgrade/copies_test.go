package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// readsBackupOfCopies has a release verify a backup that the current build has made of objects that share their
// chunks. There are more copies than token ranges, so some copies are neighbors.
func readsBackupOfCopies(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	c.run(current, nil, "bucket", "create", "copies")
	c.run(current, nil, "bucket", "set", "copies", "--quota-objects", "100") // This change allows sharing.
	s, done := c.session()
	defer done()
	original := foci.Name{Bucket: "copies", Key: "original"}
	u, err := s.Upload(original)
	must(t, err)
	_, err = u.Part(t.Context(), 1, strings.NewReader("part"), 4)
	must(t, err)
	_, err = u.Complete(t.Context(), nil, client.PutOptions{})
	must(t, err)
	for i := range 32 {
		if r, err := s.Copy(t.Context(), foci.Name{Bucket: "copies", Key: fmt.Sprint(i)}, original, client.CopyOptions{}); err != nil || !r.Shared {
			t.Fatalf("copy %d: %+v, %v", i, r, err)
		}
	}
	backup := filepath.Join(t.TempDir(), "backup")
	c.run(current, nil, "backup", backup)
	c.run(old.binary, nil, "backup", "--verify", backup)
}
