package clustercmd_test

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// The tombstones of a removed bucket do not keep its name from getting the redundancy that the bucket had in the backup.
func TestRemovedBucketIsRestoredAfterAConversion(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, repository := startDefaultsServer(t, 4, "3"), t.TempDir()+"/backups"
		n := foci.Name{Bucket: "docs", Key: "key"}
		s.put(n.Bucket, n.Key)
		content := s.stored[n]
		clitest.MustRun(t, "bucket", "set", n.Bucket, "--compress=on")
		clitest.MustRun(t, "backups", "create", repository, "--plain")
		clitest.MustRun(t, "redundancy", "2+2", "--yes")
		s.remove(n.Bucket, n.Key)
		clitest.MustRun(t, "bucket", "rm", n.Bucket)

		clitest.MustRun(t, "restore", repository, "--bucket", n.Bucket)
		s.stored[n] = content
		s.checkObjects()
		s.wantSpace("", 3, n.Bucket)
	})
}

func TestChosenReplicasOfAnOlderBucketAreRestored(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, repository := startDefaultsServer(t, 4, "3"), t.TempDir()+"/backups"
		s.put("older", "key")
		clitest.MustRun(t, "layout", "erasure", "2+2", "--yes")
		clitest.MustRun(t, "bucket", "set", "older", "--replicas", "4", "--wait")
		clitest.MustRun(t, "backups", "create", repository, "--plain")

		clitest.MustRun(t, "restore", repository, "--bucket", "older", "--as", "copy")
		s.layout()
		if b := s.cl.Bucket("copy"); len(b.Groups) != 4 || !b.FixedReplicas {
			t.Errorf("the restored bucket is %+v, want 4 fixed replicas", b)
		}
	})
}
