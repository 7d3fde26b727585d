package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// newClusterAt starts three nodes whose upgrade is not finalized.
func newClusterAt(t *testing.T, level feature.Level, change func(int, *node.Config)) *cluster {
	t.Helper()
	return startCluster(t, testcluster.Config{Tables: testcluster.Nodes(3), Groups: 3, Level: &level, Change: change})
}

func wantLevel(t *testing.T, s *client.Session, want feature.Level) *client.UpgradeStatus {
	t.Helper()
	got := checked(s.Client().Admin().UpgradeStatus(t.Context()))(t)
	if got.Current.Level != int(want) || len(got.Pending) != int(feature.Newest-want) {
		t.Fatalf("the status is %+v, want level %d", got, want)
	}
	return got
}

func TestOnlyRequestedFeaturesRaiseTheLevel(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	ctx, s := t.Context(), newClusterAt(t, feature.Base, nil).dial(client.SessionOptions{})
	a, b, content := foci.Name{Bucket: "videos", Key: "a"}, foci.Name{Bucket: "videos", Key: "b"}, make([]byte, 5<<20)
	checked(s.Put(ctx, a, bytes.NewReader(content), int64(len(content)), client.PutOptions{}))(t)
	if checked(s.Copy(ctx, b, a, client.CopyOptions{}))(t).Shared {
		t.Error("a copy shares chunks at level 0")
	}
	wantLevel(t, s, feature.Base)
	checked(0, s.Client().CreateBucket(ctx, "home", client.BucketOptions{FileSystem: true}))(t)
	wantLevel(t, s, feature.ObjectModel)
	checked(0, s.Client().SetBucket(ctx, "videos", client.BucketSettings{Encryption: &client.Encryption{Key: client.DefaultKey}}))(t)
	if !wantLevel(t, s, feature.MaxAutomatic).Ready {
		t.Error("the upgrade is not ready to be finalized")
	}
}

func TestFinalizeNeedsEveryNodeThatIsNotSkipped(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	c := newClusterAt(t, feature.Protection, nil)
	s := c.dial(client.SessionOptions{})
	finalize := func(skip ...string) error {
		return s.Client().Admin().FinalizeUpgrade(t.Context(), client.FinalizeOptions{Skip: skip})
	}
	checked(0, s.Client().CreateBucket(t.Context(), "first", client.BucketOptions{}))(t) // Start the keepers while all nodes are up.
	c.stop(2)
	if err := finalize("n2"); !errors.Is(err, foci.Unreachable) || !strings.Contains(err.Error(), "n3") {
		t.Errorf("with n3 down: %v", err)
	}
	if err := finalize("n4"); !errors.Is(err, foci.NotFound) {
		t.Errorf("skipping an unknown node: %v", err)
	}
	if got := wantLevel(t, s, feature.Protection); got.Ready {
		t.Errorf("the upgrade is ready although a node is down: %+v", got)
	}
	checked(0, finalize("n3"))(t)
	wantLevel(t, s, feature.Newest)
	epoch := c.Nodes[0].Layout().Epoch
	c.start(2)
	checked(0, finalize())(t)
	if l := c.Nodes[2].Layout(); l.Level() != feature.Newest || l.Epoch != epoch {
		t.Errorf("after a repeated request, n3 has level %d and epoch %d, want epoch %d", l.Level(), l.Epoch, epoch)
	}
}

// A gateway of 0.4.0 derives the ETag from Info.Version, and this release derives it from Info.Written.
func TestAppendsKeepTheOldETagUntilFinalized(t *testing.T) {
	t.Parallel()
	s, n := newClusterAt(t, feature.Protection, nil).dial(client.SessionOptions{}), foci.Name{Bucket: "logs", Key: "a"}
	for _, finalized := range []bool{false, true} {
		checked(s.Append(t.Context(), n, strings.NewReader("x"), 1))(t)
		if info := checked(s.Stat(t.Context(), n))(t); (info.Written != info.Version) != finalized {
			t.Errorf("finalized %t: the version is %v, and the content's identity is %v", finalized, info.Version, info.Written)
		}
		checked(0, s.Client().Admin().FinalizeUpgrade(t.Context(), client.FinalizeOptions{}))(t)
	}
}

// A stopping replica abandons its own reads of lock records. The other replicas can still respond.
func TestLocksAreReadableDuringARestart(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, 3)
	s := c.dial(client.SessionOptions{})
	registerBuckets(t, s, "locked")
	checked(0, s.Client().SetBucket(t.Context(), "locked", client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}}))(t)
	var readers, busy sync.WaitGroup
	var stopped atomic.Bool
	const keys = 32 // The keys prefer different replicas.
	busy.Add(keys)
	for i := range keys {
		n := foci.Name{Bucket: "locked", Key: fmt.Sprint(i)}
		checked(s.Put(t.Context(), n, strings.NewReader("x"), 1, client.PutOptions{Lock: client.ObjectLock{LegalHold: true}}))(t)
		readers.Go(func() {
			for started := sync.OnceFunc(busy.Done); !stopped.Load(); started() {
				if l, err := s.ObjectLock(t.Context(), n, ""); err != nil || !l.LegalHold {
					t.Errorf("the lock is %+v: %v", l, err)
				}
			}
		})
	}
	busy.Wait()
	c.stop(2)
	stopped.Store(true)
	readers.Wait()
}
