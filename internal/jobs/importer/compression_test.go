package importer

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestImportWithDefaultCompression(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		content := strings.Repeat("a line of text\n", 10_000)
		c, store := startWithSource(t, content, nil)
		ctx, s := t.Context(), c.Session(client.SessionOptions{})
		must(t, bucketlayout.SetDefaultCompression(ctx, c, client.CompressionOn, ""))
		must(t, Run(ctx, store, s, &Options{Bucket: "books", Parallel: 1, Progress: new(Progress), Report: func(f Finding) { t.Log(f) }}))
		r, err := s.Get(ctx, foci.Name{Bucket: "books", Key: "key"}, client.GetOptions{})
		must(t, err)
		defer r.Close()
		if got, err := io.ReadAll(r); err != nil || string(got) != content {
			t.Errorf("the copy has other content: %d bytes, %v", len(got), err)
		}
		testwait.True(t, time.Minute, "the usage shows compression", func() bool {
			u, err := s.Usage(ctx, "books")
			return err == nil && u.StoredBytes > 0 && u.StoredBytes < u.TotalBytes()/2
		})
	})
}
