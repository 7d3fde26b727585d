package backup

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestSaveOfReplacedObject replaces an object while its appends are being saved, and
// lets compaction drop them. The backup must hold one complete version of the object.
func TestSaveOfReplacedObject(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := startWith(t, 1, func(_ int, cfg *node.Config) { cfg.HistoryAge, cfg.SegmentBytes = -1, 1<<20 })
		s, n := from.Session(client.SessionOptions{}), key("log")
		for i := range 28 { // The first pack is full before the backup has read all appends.
			if _, err := s.Append(t.Context(), n, bytes.NewReader(random(1<<20, uint64(i))), 1<<20); err != nil {
				t.Fatal(err)
			}
		}
		var once sync.Once
		reached, replaced := make(chan struct{}), make(chan struct{})
		dir := t.TempDir()
		store := hookedStore{repo.Directory(dir), func(string) {
			once.Do(func() { close(reached) })
			select {
			case <-replaced:
			case <-t.Context().Done():
			}
		}}
		saved := make(chan error, 1)
		go func() {
			_, err := SaveTo(t.Context(), from, store, Plan{}, Options{})
			saved <- err
		}()
		testwait.Receive(t, time.Minute, "the first records are saved", reached)
		put(t, s, n, []byte("new"))
		testwait.True(t, time.Minute, "the appends are dropped", func() bool {
			all, err := topology.Compactions(t.Context(), from, true)
			return err == nil && !slices.ContainsFunc(all, func(n peer.ProcessStatus[[]report.CompactionReport]) bool {
				return n.Is == nil || (*n.Is)[0].Log > 3<<20
			})
		})
		close(replaced)
		if err := <-saved; err != nil {
			t.Fatal(err)
		}
		_, to := start(t, 1)
		if _, err := Restore(t.Context(), to, dir, Options{}); err != nil {
			t.Fatal(err)
		}
		if got := stateOf(t, to.Session(client.SessionOptions{}), n.Bucket).content[n.Key]; got != "new" {
			t.Errorf("the restored object has %d bytes, want the new content", len(got))
		}
	})
}

// The logs still list replaced content whose chunks are freed. Only all replicas together could prove that.
func TestSaveOfFreedContentDuringAnOutage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes, from := startWith(t, 3, func(_ int, cfg *node.Config) { cfg.HistoryAge = -1 })
		ctx, s, large := t.Context(), from.Session(client.SessionOptions{}), random(foci.MaxPayload+1, 1)
		must(t, from.CreateBucket(ctx, "films", client.BucketOptions{}))
		for _, n := range []foci.Name{film("unversioned"), film("versioned later")} {
			put(t, s, n, large)
			put(t, s, n, []byte("new"))
		}
		must(t, from.SetBucket(ctx, "films", client.BucketSettings{Versioning: client.VersioningEnabled}))
		put(t, s, film("versioned later"), []byte("new"))
		deleted := put(t, s, film("deleted version"), large)
		put(t, s, film("deleted version"), []byte("new"))
		_, err := s.DeleteVersion(ctx, film("deleted version"), deleted.VersionID)
		must(t, err)
		testwait.True(t, time.Hour, "the chunks are freed", func() bool {
			bubble.Sleep(10 * time.Second)
			_, err := topology.Collect(ctx, from, topology.CollectOptions{DeletedOnly: true})
			return err == nil && check[client.Usage](t)(s.Usage(ctx, "films")).ChunkBytes == 0
		})
		must(t, nodes.Stop(2))
		dir := t.TempDir()
		check[Report](t)(Save(ctx, from, dir, Options{}))

		_, to := start(t, 1)
		check[Report](t)(Restore(ctx, to, dir, Options{}))
		want := map[string]string{"unversioned": "new", "versioned later": "new", "deleted version": "new"}
		if got := stateOf(t, to.Session(client.SessionOptions{}), "films").content; !maps.Equal(got, want) {
			t.Errorf("the restored bucket has %.20q", got)
		}
	})
}
