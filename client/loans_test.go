package client_test

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestSlowLocalDisksBorrowChunks transfers an object on disks that are as slow as a hard disk. A transfer must borrow chunks, must
// not end before they have finished, and must return them.
func TestSlowLocalDisksBorrowChunks(t *testing.T) {
	t.Parallel()
	bubble.Run(t, "one machine", func(t *testing.T) { testLoans(t, 1) })
	bubble.Run(t, "two machines", func(t *testing.T) { testLoans(t, 2) })
}

func testLoans(t *testing.T, machines int) {
	var watched atomic.Pointer[peer.Loans]
	var hasLent atomic.Bool
	c := newClusterWith(t, machines, func(_ int, cfg *node.Config) {
		cfg.FS = vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
			l := watched.Load()
			if l == nil || !strings.Contains(op.Path, ".seg") {
				return nil
			}
			switch op.Kind { // The pauses simulate the slow disk.
			case errorfs.OpFileSyncData:
				time.Sleep(200 * time.Millisecond)
			case errorfs.OpFileReadAt:
				time.Sleep(2 * time.Millisecond)
			default:
			}
			if l.Lent() > 0 {
				hasLent.Store(true)
			}
			return nil
		})
	})
	p := c.Nodes[0].Peer()
	s, content := client.Hosted(p).Session(client.SessionOptions{Timeout: patience}), random(12*foci.MaxPayload, 1)

	watched.Store(p.UploadLoans())
	checked(s.Put(t.Context(), name("film"), io.MultiReader(bytes.NewReader(content)), int64(len(content)), client.PutOptions{}))(t)
	if lent := p.UploadLoans().Lent(); !hasLent.Load() || lent > 0 {
		t.Errorf("after the put, %d chunks are still borrowed, and hasLent is %v", lent, hasLent.Load())
	}

	watched.Store(p.DownloadLoans())
	if !bytes.Equal(get(t, s, "film", client.GetOptions{}), content) {
		t.Error("the object has other content")
	}
	watched.Store(nil)
	testwait.True(t, patience, "the download returns its loans", func() bool { return p.DownloadLoans().Lent() == 0 })
}
