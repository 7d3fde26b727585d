package client_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestListedMetadata: a listing says of each object what Stat says, also of those with appends, when
// there is more metadata than fits an answer, and when a group is down.
func TestListedMetadata(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{Timeout: patience})
		name := func(i int) foci.Name { return foci.Name{Bucket: "test-bucket", Key: fmt.Sprintf("%03d", i)} }
		const n = 400
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() {
				var err error
				if i%10 != 1 {
					meta := client.Meta(bytes.Repeat([]byte{byte(i)}, i%2*4000))
					_, err = s.Put(t.Context(), name(i), strings.NewReader("put"), 3, client.PutOptions{Meta: meta})
				}
				if err == nil && i%10 < 3 {
					_, err = s.Append(t.Context(), name(i), strings.NewReader("more"), 4)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		for _, down := range []int{0, 1} {
			if down > 0 {
				c.stop(down)
			}
			p, err := s.ListPage(t.Context(), "test-bucket", client.ListOptions{Meta: true})
			if err != nil || len(p.Items) != n {
				t.Fatalf("%d items, %v", len(p.Items), err)
			}
			for i, it := range p.Items {
				info, err := s.Stat(t.Context(), name(i))
				if err != nil || it.Key != info.Name.Key || it.Version != info.Version || it.Size != info.Size || it.Appends != info.Appends || !bytes.Equal(it.Meta, info.Meta) {
					t.Fatalf("%d down: %q of %d bytes, %d appends, %d bytes of metadata; Stat says %+v, %v", down, it.Key, it.Size, it.Appends, len(it.Meta), info, err)
				}
			}
		}
	})
}
