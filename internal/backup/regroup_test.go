package backup

import (
	"bytes"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestOwnersOfUnsettledSet checks the groups that a backup reads right after a step away from groups 1, 2 and 3. An
// acknowledged write may then be on any two of those groups.
func TestOwnersOfUnsettledSet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes, c := startManual(t, 4, 4, nil)
		o := Options{}.defaults()
		for _, target := range [][]foci.Group{{1, 2}, {1, 2, 3, 4}} {
			l := nodes.Layout.Clone()
			l.DefaultGroups = []foci.Group{1, 2, 3}
			for l = check[*layout.Layout](t)(l.EditGroups().ChangeGroups("", target, nil)); l.Unsettled("") == 0; {
				l = check[*layout.Layout](t)(l.EditGroups().FinishRegroupWork(l.Backends[3].ID))
			}
			for turn := range 4 {
				got := newCluster(c, &o).reader(turn).chooseGroups(check[*layout.Snapshot](t)(layout.NewSnapshot(l)), 0)
				if len(got) != 2 || slices.Max(got) > min(3, slices.Max(target)) {
					t.Errorf("after the step to groups %v, the backup reads groups %v", target, got)
				}
			}
		}
	})
}

// TestWorkSpansChangeOfGroups moves a bucket from group 1 to group 2, while a backup, an open object, an upload and
// the collection of a removed object are unfinished.
func TestWorkSpansChangeOfGroups(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes, c := startManual(t, 2, 2, func(i int, cfg *node.Config) {
			if cfg.HistoryAge = -1; i == 0 {
				cfg.UploadAge = -1 // Only group 2 collects garbage.
			}
		})
		ctx, s, content := t.Context(), c.Session(client.SessionOptions{}), random(largeSize, 1)
		put(t, s, foci.Name{Bucket: "other", Key: "key"}, nil) // This put waits until both groups work.
		must(t, c.CreateBucket(ctx, "books", client.BucketOptions{Groups: []foci.Group{1}}))
		put(t, s, key("large"), content)
		put(t, s, key("removed"), content)
		check[foci.Version](t)(s.Remove(ctx, key("removed")))
		for range 100 { // A backup reads such a long log in several requests.
			check[client.Result](t)(s.Append(ctx, key("log"), strings.NewReader("line\n"), 5))
		}
		open := check[*client.Object](t)(s.Open(ctx, key("large"), client.OpenOptions{}))
		defer func() { _ = open.Close() }()
		upload := check[*client.Upload](t)(s.Upload(key("parts")))
		part := check[client.Part](t)(upload.Part(ctx, 1, bytes.NewReader(content), int64(len(content))))
		want, during := stateOf(t, s, "books").content, t.TempDir()

		check[*report.GroupPlan](t)(bucketlayout.ChangeGroups(ctx, c, "books", []foci.Group{2}, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}))
		check[Report](t)(Save(ctx, c, during, Options{}))
		testwait.True(t, time.Minute, "the change has finished", func() bool {
			return !slices.ContainsFunc(nodes.Nodes, func(n *node.Node) bool { return n.Layout().Retains(1, "books") })
		})
		after := t.TempDir()
		check[Report](t)(Save(ctx, c, after, Options{}))
		for _, dir := range []string{during, after} {
			_, to := start(t, 1)
			check[Report](t)(Restore(ctx, to, dir, Options{}))
			if !reflect.DeepEqual(stateOf(t, to.Session(client.SessionOptions{}), "books").content, want) {
				t.Errorf("the backup in %s has other content", dir)
			}
		}

		testwait.True(t, time.Minute, "group 2 has freed the removed object", func() bool {
			_, err := topology.Collect(ctx, c, topology.CollectOptions{DeletedOnly: true})
			return err == nil && check[client.Usage](t)(s.Usage(ctx, "books")).ChunkBytes == 2*int64(len(content))
		})
		must(t, nodes.Stop(0))
		check[client.Result](t)(upload.Complete(ctx, []client.Part{part}, client.PutOptions{}))
		if stateOf(t, s, "books").content["parts"] != string(content) {
			t.Error("the completed upload has other content")
		}
		if got := check[[]byte](t)(io.ReadAll(io.NewSectionReader(open, 0, int64(len(content))))); !bytes.Equal(got, content) {
			t.Error("the open object has other content")
		}
	})
}
