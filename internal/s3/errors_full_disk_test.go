package s3_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// disk reports a chosen amount of free space. The reserve has 64 MiB.
type disk struct {
	vfs.FS
	freeMiB atomic.Uint64
}

func (d *disk) GetDiskUsage(string) (pebblevfs.DiskUsage, error) {
	return pebblevfs.DiskUsage{AvailBytes: d.freeMiB.Load() << 20, TotalBytes: 1 << 40}, nil
}

type diskCluster struct {
	*testcluster.Cluster
	disks [3]disk
	s     *client.Session
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDiskCluster(t *testing.T) *diskCluster {
	c := new(diskCluster)
	c.setFree(1 << 20)
	c.Cluster = testcluster.Start(t, testcluster.Config{Change: func(i int, cfg *node.Config) {
		c.disks[i].FS = cfg.FS
		cfg.FS = &c.disks[i]
	}})
	conn, err := client.Dial(t.Context(), client.Config{Network: c.Network, Remotes: c.Addrs[:2], Logger: testcluster.Logger()})
	noError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	c.s = conn.Session(client.SessionOptions{Timeout: time.Minute})
	for _, bucket := range []string{"plain", "versioned"} {
		_, err = c.s.RegisterBucket(t.Context(), bucket)
		noError(t, err)
	}
	noError(t, conn.SetBucket(t.Context(), "versioned", client.BucketSettings{Versioning: client.VersioningEnabled}))
	return c
}

func (c *diskCluster) setFree(mib uint64) {
	for i := range c.disks {
		c.disks[i].freeMiB.Store(mib)
	}
}

func (c *diskCluster) put(t *testing.T, n foci.Name, size int) error {
	_, err := c.s.Put(t.Context(), n, bytes.NewReader(make([]byte, size)), int64(size), client.PutOptions{})
	return err
}

func (c *diskCluster) read(t *testing.T, n foci.Name, size int) error {
	o, err := c.s.Open(t.Context(), n, client.OpenOptions{})
	if err != nil {
		return err
	}
	defer o.Close()
	r := o.Range(0, -1)
	defer r.Close()
	got, err := io.Copy(io.Discard, r)
	if err == nil && got != int64(size) {
		err = fmt.Errorf("read %d bytes of %v, want %d", got, n, size)
	}
	return err
}

func want507(t *testing.T, err error) {
	t.Helper()
	if err == nil || s3err.Of(err).Status != http.StatusInsufficientStorage {
		t.Errorf("got %v, want an error with status 507", err)
	}
}

func TestWritesToFullDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newDiskCluster(t)
		c.setFree(60)
		for _, bucket := range []string{"plain", "versioned"} {
			n := foci.Name{Bucket: bucket, Key: "k"}
			want507(t, c.put(t, n, 100<<10))
			want507(t, c.put(t, n, 5<<20))
			noError(t, c.put(t, n, 200)) // A lock file still fits.
		}
	})
}

func TestReadsWithAFullDiskAndANodeDown(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newDiskCluster(t)
		c.disks[0].freeMiB.Store(30)
		objects := map[foci.Name]int{{Bucket: "plain", Key: "small"}: 100, {Bucket: "plain", Key: "large"}: 5 << 20, {Bucket: "versioned", Key: "k"}: 1 << 20}
		for n, size := range objects {
			noError(t, c.put(t, n, size))
		}
		noError(t, c.Stop(2))
		want507(t, c.read(t, foci.Name{Bucket: "plain", Key: "small"}, 100)) // The rest of the reserve is for deletes.
		c.disks[0].freeMiB.Store(60)
		for n, size := range objects {
			noError(t, c.read(t, n, size))
		}
	})
}

// The objects were appended to before versioning was enabled, and do not fit into one record.
func TestDeleteAppendedObjectsWithoutSpace(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newDiskCluster(t), t.Context()
		marked, erased := foci.Name{Bucket: "plain", Key: "marked"}, foci.Name{Bucket: "plain", Key: "erased"}
		for _, n := range []foci.Name{marked, erased} {
			noError(t, c.put(t, n, 5<<20))
			_, err := c.s.Append(ctx, n, bytes.NewReader([]byte{0}), 1)
			noError(t, err)
		}
		noError(t, c.s.Client().SetBucket(ctx, "plain", client.BucketSettings{Versioning: client.VersioningEnabled, Quota: &client.Quota{Bytes: 1}}))

		c.setFree(20) // No copy fits.
		_, err := c.s.DeleteVersion(ctx, erased, client.NullVersion)
		noError(t, err)
		if _, err := c.s.StatVersion(ctx, erased, client.NullVersion); foci.KindOf(err) != foci.NotFound {
			t.Errorf("the deleted version: got %v, want NotFound", err)
		}
		_, err = c.s.Delete(ctx, marked, client.Condition{})
		want507(t, err)

		c.setFree(60)
		if c.put(t, marked, 100<<10) == nil {
			t.Error("a put succeeded on a full disk")
		}
		_, err = c.s.Delete(ctx, marked, client.Condition{})
		noError(t, err)
		for _, n := range []foci.Name{marked, erased} {
			if err := c.read(t, n, 0); foci.KindOf(err) != foci.NotFound {
				t.Errorf("%v: got %v, want NotFound", n, err)
			}
		}
		_, err = c.s.Undelete(ctx, marked)
		noError(t, err)
		noError(t, c.read(t, marked, 5<<20+1))
	})
}
