package testserver_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, m *minio.Client, size int) []byte {
	t.Helper()
	content := make([]byte, size)
	rand.Read(content)
	must(t, m.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	_, err := m.PutObject(t.Context(), "docs", "key", bytes.NewReader(content), int64(size), minio.PutObjectOptions{})
	must(t, err)
	return content
}

func wantContent(t *testing.T, m *minio.Client, want []byte) {
	t.Helper()
	o, err := m.GetObject(t.Context(), "docs", "key", minio.GetObjectOptions{})
	must(t, err)
	defer o.Close()
	got, err := io.ReadAll(o)
	if must(t, err); !bytes.Equal(got, want) {
		t.Error("the object has other content")
	}
}

// Each shape has the redundancy of the guides, and survives a restart of its first machine.
func TestShapes(t *testing.T) {
	for _, shape := range []struct {
		machines, disks int
		want            string
	}{
		{1, 1, "3 in 1 groups"}, {1, 4, "2+2 in 3 groups"}, {2, 1, "3 in 2 groups"}, {3, 1, "3 in 3 groups"}, {4, 1, "3 in 3 groups"},
	} {
		t.Run(fmt.Sprintf("%dx%d", shape.machines, shape.disks), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := testserver.Start(t, testserver.Config{Disks: testserver.Machines(shape.machines, shape.disks)})
				t.Log("settled after", time.Since(bubble.Start))
				l := c.Nodes[0].Layout()
				if got := fmt.Sprintf("%v in %d groups", capacity.RedundancyOf(l.Layout), len(l.DefaultGroups)); got != shape.want {
					t.Errorf("the redundancy is %s, want %s", got, shape.want)
				}
				content := put(t, c.S3(0), 1000)
				must(t, c.Stop(0))
				if shape.machines > 2 {
					wantContent(t, c.S3(1), content)
				}
				must(t, c.Start(0))
				wantContent(t, c.S3(0), content)
				_, err := topology.Layout(t.Context(), c.Client())
				must(t, err)
			})
		})
	}
}

func TestClustersShareNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const size, written = 8 << 30, 1 << 20
		a := testserver.Start(t, testserver.Config{Disks: [][]int64{{size}}})
		b := testserver.Start(t, testserver.Config{})
		first, second := put(t, a.S3(0), written), put(t, b.S3(0), 10)
		wantContent(t, a.S3(0), first)
		wantContent(t, b.S3(0), second)
		for _, c := range []*testserver.Cluster{a, b} {
			if command := c.Servers[0].DiskStart().ContextCommand; command != "" {
				t.Errorf("a server has found another server's context, and advises %q", command)
			}
		}
		u, err := a.Host(0).FS.GetDiskUsage(a.Disks(0)[0])
		if must(t, err); u.TotalBytes != size || u.UsedBytes < written {
			t.Errorf("the disk reports %+v", u)
		}
	})
}
