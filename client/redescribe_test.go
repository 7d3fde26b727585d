package client_test

import (
	"bytes"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// Other metadata for the same content: chunks are named again, not copied.
func TestRedescribe(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 1).dial(client.SessionOptions{})
		for _, size := range []int{0, 10, 100_000, twoChunks} {
			for _, appended := range []string{"", "end"} {
				want := random(size, uint64(size))
				res, err := s.Put(t.Context(), name("k"), bytes.NewReader(want), int64(size), client.PutOptions{Meta: client.Meta([]byte("old"))})
				if err != nil {
					t.Fatal(err)
				}
				if appended != "" {
					want = append(want, appended...)
					if _, err := s.Append(t.Context(), name("k"), bytes.NewReader([]byte(appended)), int64(len(appended))); err != nil {
						t.Fatal(err)
					}
				}
				obj := open(t, s, "k", client.OpenOptions{})
				again, err := obj.Redescribe(t.Context(), client.PutOptions{Meta: client.Meta([]byte("new"))})
				if err != nil || !res.Version.Less(again.Version) || appended == "" && again.Chunks != res.Chunks {
					t.Fatalf("%d bytes: %+v after %+v, %v", size, again, res, err)
				}
				now := open(t, s, "k", client.OpenOptions{})
				reads(t, now, want)
				if info := now.Info(); string(info.Meta) != "new" || info.Appends != 0 {
					t.Errorf("%d bytes: %+v", size, info)
				}
			}
		}
	})
}
