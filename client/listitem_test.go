package client_test

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// The metadata does not fit into a page, so the listing calls Stat for the later keys. The last key is removed after the
// first Stat. Its own Stat starts later, because at most 64 run at once.
func TestKeyRemovedDuringAListingShowsItsTombstone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const bucket, keys = "bucket", wire.MaxListedMeta/foci.MaxMetaLen + 80
		s := newCluster(t, 1).dial(client.SessionOptions{})
		name := func(i int) foci.Name { return foci.Name{Bucket: bucket, Key: fmt.Sprintf("%04d", i)} }
		var puts errgroup.Group
		for i := range keys {
			puts.Go(func() error {
				_, err := s.Put(t.Context(), name(i), strings.NewReader(""), 0, client.PutOptions{Meta: client.Meta(make([]byte, foci.MaxMetaLen))})
				return err
			})
		}
		if err := puts.Wait(); err != nil {
			t.Fatal(err)
		}
		var removal foci.Version
		lister := testcluster.AfterFirstStat(s, func() {
			var err error
			if removal, err = s.Remove(t.Context(), name(keys-1)); err != nil {
				t.Error(err)
			}
		})
		page, err := lister.ListPage(t.Context(), bucket, client.ListOptions{Meta: true, Removed: true})
		if err != nil || len(page.Items) != keys {
			t.Fatalf("the listing has %d items and the error %v, want %d items", len(page.Items), err, keys)
		}
		if last := page.Items[keys-1]; !last.Removed || last.Version != removal {
			t.Errorf("the last item has Removed = %v and version %v, want the removal %v", last.Removed, last.Version, removal)
		}
	})
}
