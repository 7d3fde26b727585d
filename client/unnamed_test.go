package client_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestUnnamedChunksAreFreed: the content of large objects that were replaced or removed, and
// that of an upload that was given up, is freed in all groups. What an object names stays,
// and so does the earlier version that is kept.
func TestUnnamedChunksAreFreed(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		if testing.Short() {
			t.Skip("so many bytes take long under the race detector")
		}
		now, resume := pausedClock()
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) {
			cfg.UploadAge, cfg.HistoryAge, cfg.HistoryVersions = 3*time.Second, time.Millisecond, 1
			cfg.SegmentBytes, cfg.Now = 1<<20, now
		})
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		const size = twoChunks
		kept, earlier := random(size, 1), random(size, 2)
		put(t, s, "kept", kept)
		put(t, s, "earlier", earlier)
		later := put(t, s, "earlier", []byte("small")).Version
		for _, key := range []string{"replaced", "removed"} {
			put(t, s, key, random(size, 3))
			put(t, s, key, []byte("small"))
			put(t, s, key, []byte("smaller"))
		}
		if _, err := s.Remove(t.Context(), name("removed")); err != nil {
			t.Fatal(err)
		}
		given := beginUpload(t, s, "given up")
		part := putPart(t, given, 1, random(size, 4))

		resume()
		soon(t, "only what is named takes space", func() bool {
			all, err := topology.Compactions(t.Context(), conn, true)
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range all {
				if n.Is == nil || (*n.Is)[0].Log > 2*size+size/10 {
					return false
				}
			}
			return true
		})
		if _, err := given.Complete(t.Context(), []client.Part{part}, client.PutOptions{}); !errors.Is(err, foci.Gone) {
			t.Errorf("an upload that began long ago is completed: %v", err)
		}
		if _, err := s.Void(t.Context(), name("earlier"), later); err != nil {
			t.Errorf("the earlier version is restored: %v", err)
		}
		for key, want := range map[string][]byte{"kept": kept, "earlier": earlier} {
			if got, err := read(t.Context(), s, key); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: %d bytes, %v", key, len(got), err)
			}
		}
	})
}
