package node_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// staleListingFS lists a deleted file. A starting node then behaves as if the file had vanished just after the start.
type staleListingFS struct {
	vfs.FS
	deleted atomic.Pointer[string]
}

func (fs *staleListingFS) List(dir string) ([]string, error) {
	names, err := fs.FS.List(dir)
	if path := fs.deleted.Load(); path != nil && filepath.Dir(*path) == dir {
		names = append(names, filepath.Base(*path))
	}
	return names, err
}

// lostSegmentTest damages a sealed segment that holds the given objects on the first node.
type lostSegmentTest struct {
	name          string
	nodes         int
	bucket        client.BucketOptions
	objects, size int
	harm          func(disk *staleListingFS, path string, lastKeyAt int64) error
}

func cutToNothing(disk *staleListingFS, path string, _ int64) error {
	return vfs.Shorten(disk, path, 0)
}

func cutLastRecord(disk *staleListingFS, path string, lastKeyAt int64) error {
	return vfs.Shorten(disk, path, lastKeyAt)
}

func deleteSegment(disk *staleListingFS, path string, _ int64) error {
	disk.deleted.Store(&path)
	return disk.Remove(path)
}

// TestLostSegmentIsRepaired reads one lost record. The node must then copy all lost records without a scrub, and replace the
// segment, so that even an index rebuild succeeds.
func TestLostSegmentIsRepaired(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	three := client.BucketOptions{Groups: []foci.Group{1, 2, 3}}
	for _, test := range []lostSegmentTest{
		{"last record cut", 3, three, 20, 1000, cutLastRecord},
		{"more records than the damage list holds", 3, three, damage.MaxListed + 50, 10, cutToNothing},
		{"deleted", 3, three, 20, 1000, deleteSegment},
		{"shards", len(sixGroups), coded42(), 8, mediumSize, cutToNothing},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, test.run)
		})
	}
}

func (test lostSegmentTest) run(t *testing.T) {
	c := &codedCluster{movingCluster: newMovingCluster(t, test.nodes)}
	disk := &staleListingFS{FS: testcluster.Unsynced(vfs.NewCrashable())}
	c.disks[0] = disk
	c.start(test.nodes, 0, test.bucket)
	id := c.Layout.Backends[0].ID
	restart := func(whileStopped func() error) {
		c.must(nil, errors.Join(c.Stop(0), whileStopped(), c.Start(0)))
		awaitQuorum(t, c.Nodes[0])
		c.must(nil, c.Nodes[0].OwnBackend(id).LogDamage())
		disk.deleted.Store(nil)
	}
	c.putEverywhere("earlier", randomBytes(mediumSize)) // A start opens the oldest segment, so another segment must be older.
	restart(func() error { return nil })                // Each start begins a new segment.
	versions, last := map[string]foci.Version{}, ""
	for i := range test.objects {
		last = fmt.Sprintf("lost-%04d", i)
		versions[last] = c.putEverywhere(last, randomBytes(test.size))
	}
	restart(func() error { return nil })
	c.putEverywhere("later", []byte("content"))
	path, at := c.findInLog(0, []byte(last))
	restart(func() error { return test.harm(disk, path, int64(at)) })

	isIntact := func(key string) bool {
		return c.Nodes[0].OwnBackend(id).Integrity().Verify(foci.ObjectID(moving(key)), versions[key])
	}
	isIntact(last)
	var number uint64
	c.must(fmt.Sscanf(filepath.Base(path), "%x.seg", &number))
	testwait.Until(t, regroupPatience, "the segment is replaced", func() error {
		b := c.Nodes[0].OwnBackend(id)
		if !b.Compaction().Manifest().IsRemoved(number) || b.Stats().Damaged > 0 {
			return fmt.Errorf("%d damaged records, compaction %+v", b.Stats().Damaged, b.Compaction().Stats())
		}
		return nil
	})
	restart(func() error { return disk.RemoveAll(filepath.Join(filepath.Dir(path), "..", "index")) })
	for key := range versions {
		if !isIntact(key) {
			t.Fatalf("the node lacks %s", key)
		}
	}
	if test.bucket.Erasure != "" {
		c.awaitForm(record.FormShard, sixGroups...)
	}
}
