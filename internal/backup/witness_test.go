package backup

import (
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// A cluster of three disks keeps no witnesses, so only the second backup has witnesses. Every cluster has a declared user.
func TestRestoredRecordsHaveWitnesses(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		declared := func(nodes int) (*client.Client, *client.Session) {
			_, c := start(t, nodes)
			s := c.Session(client.SessionOptions{})
			put(t, s, reserved.Name(reserved.Declared+reserved.Users, "root"), []byte("{}"))
			put(t, s, reserved.Name(reserved.Users, "root"), []byte(`{"name":"root"}`))
			return c, s
		}
		c, s := declared(3)
		policy := put(t, s, reserved.Name(reserved.Policy, "photos"), []byte("{}"))
		for range 2 {
			dir := t.TempDir()
			_, err := Save(t.Context(), c, dir, Options{})
			must(t, err)
			c, s = declared(4)
			_, err = Restore(t.Context(), c, dir, Options{})
			must(t, err)
			if w, err := s.Stat(t.Context(), reserved.Name(reserved.Witnesses+reserved.Policy, "photos")); w.Version != policy.Version {
				t.Fatalf("the witness has version %v, want %v: %v", w.Version, policy.Version, err)
			}
		}
	})
}
