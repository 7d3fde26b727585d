package server

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testserver"
)

// The Go client reaches the node through a few channels, whose readers must not wait for a disk.
func TestSmallReadsUseDisksInParallel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const objects = 32
		var isSlow, wasParallel atomic.Bool
		var reading atomic.Int32
		c := testserver.Start(t, testserver.Config{Disks: testserver.Machines(1, 4), Change: func(_ int, n *node.Config) {
			n.FS = vfs.WithErrors(n.FS, func(op vfs.Op) error {
				if isSlow.Load() && op.Kind == errorfs.OpFileReadAt && strings.Contains(op.Path, ".seg") {
					if reading.Add(1) >= objects/2 {
						wasParallel.Store(true)
					}
					time.Sleep(5 * time.Millisecond) // The disk is slow, on the simulated clock.
					reading.Add(-1)
				}
				return nil
			})
		}})
		docs := makeBucket(t, c.S3(0), "docs", minio.MakeBucketOptions{})
		for i := range objects {
			docs.put(fmt.Sprint(i), 100)
		}
		s := c.Client().Session(client.SessionOptions{})
		isSlow.Store(true)
		var gets sync.WaitGroup
		for i := range objects {
			gets.Go(func() {
				r, err := s.Get(t.Context(), foci.Name{Bucket: "docs", Key: fmt.Sprint(i)}, client.GetOptions{})
				if err == nil {
					defer r.Close()
					_, err = io.Copy(io.Discard, r)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		gets.Wait()
		isSlow.Store(false)
		if !wasParallel.Load() {
			t.Errorf("fewer than %d of %d gets have read a disk at the same time", objects/2, objects)
		}
	})
}
