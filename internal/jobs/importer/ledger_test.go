package importer

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serveOneVersion is a source with a versioned bucket that has one version of "key".
func serveOneVersion(w http.ResponseWriter, r *http.Request, content string) {
	switch q := r.URL.Query(); {
	case q.Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
	case q.Has("versions"):
		fmt.Fprint(w, "<ListVersionsResult><IsTruncated>false</IsTruncated><Version><Key>key</Key><VersionId>1</VersionId>",
			"<IsLatest>true</IsLatest><LastModified>2019-03-04T05:06:07Z</LastModified><Size>", len(content), "</Size></Version></ListVersionsResult>")
	case q.Has("versioning"):
		fmt.Fprint(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	case len(q) == 1 && q.Has("versionId"):
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		fmt.Fprint(w, content)
	default:
		w.WriteHeader(http.StatusNotImplemented)
	}
}

// startWithSource returns a client of a new cluster, and a source whose only version has the given content.
func startWithSource(t *testing.T, content string, change func(int, *node.Config)) (*client.Client, *s3store.Store) {
	cluster := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1), Change: change})
	c, err := client.Dial(t.Context(), client.Config{Remotes: cluster.Addrs, Network: cluster.Network, Logger: testcluster.Logger()})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	server := bubble.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveOneVersion(w, r, content) }))
	old := destination.Destination{Name: "old", Kind: destination.S3, Address: server.URL, Region: "here"}
	store, err := s3store.New(&destination.Opened{Destination: old, Network: cluster.Network}, s3store.Options{})
	must(t, err)
	t.Cleanup(store.Close)
	return c, store
}

// A trial import was removed with its bucket, and Foci has forgotten the deletions. The next import needs new IDs,
// because an index rebuild could bring back the deletion of the old IDs.
func TestImportAfterTheTombstoneIsDestroyed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		forgetQuickly := func(_ int, cfg *node.Config) { cfg.UploadAge, cfg.HistoryAge = 2*time.Second, time.Millisecond }
		c, store := startWithSource(t, "x", forgetQuickly)
		ctx := t.Context()

		s, n, began := c.Session(client.SessionOptions{}), foci.Name{Bucket: "books", Key: "key"}, time.Now()
		trial := ledger{session: s, prefix: ledgerName(n.Bucket, testOrigin)}
		trial.add(ctx, n.Key, 1)
		must(t, trial.flush(ctx))
		_, err := s.Remove(ctx, n) // The key has no other record, so the tombstone is destroyed without a compaction.
		must(t, err)
		testwait.True(t, 5*time.Minute, "the tombstone is destroyed", func() bool {
			page, err := s.ListPage(ctx, n.Bucket, client.ListOptions{Removed: true})
			return err == nil && len(page.Items) == 0
		})

		o := Options{Bucket: n.Bucket, Parallel: 1, Progress: new(Progress), Report: func(f Finding) { t.Log(f) }}
		must(t, Run(ctx, store, s, &o))
		info, err := s.Stat(ctx, n)
		must(t, err)
		if id, err := foci.ParseVersion(string(info.VersionID)); err != nil || id.Time < began.UnixNano() {
			t.Errorf("the copy has the ID %s, which the deletion may cover: %v", info.VersionID, err)
		}
	})
}
