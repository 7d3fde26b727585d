package importer

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// An import decides with its own clock, and with a lock that it has read earlier. Neither may lead it to shorten a
// retention without --overwrite.
func TestRetentionIsShortenedOnlyWithOverwrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		ctx := t.Context()
		c, err := client.Dial(ctx, client.Config{Remotes: cluster.Addrs, Network: cluster.Network, Logger: testcluster.Logger()})
		must(t, err)
		defer c.Close()
		s := c.Session(client.SessionOptions{})
		_, err = s.RegisterBucket(ctx, "locked")
		must(t, err)
		must(t, c.SetBucket(ctx, "locked", client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}}))

		now := time.Now().Truncate(time.Second).UTC()
		lock := func(mode client.RetentionMode, hours time.Duration) client.ObjectLock {
			return client.ObjectLock{Mode: mode, RetainUntil: now.Add(hours * time.Hour)}
		}
		stored, shorter := lock(client.Governance, 3), lock(client.Governance, 2)
		for name, c := range map[string]struct {
			read, source client.ObjectLock
			clockAhead   time.Duration
			overwrite    bool
			err          error
		}{
			"clock ahead":             {read: stored, source: shorter, clockAhead: 4 * time.Hour, err: foci.ErrLocked},
			"extended after the read": {read: lock(client.Governance, 1), source: shorter, err: foci.ErrLocked},
			"overwrite":               {read: stored, source: shorter, overwrite: true},
			"tightened":               {read: stored, source: lock(client.Compliance, 3)},

			"extended before it is tightened": {read: lock(client.Governance, 1), source: lock(client.Compliance, 2), err: foci.PreconditionFailed},
		} {
			n := foci.Name{Bucket: "locked", Key: name}
			put, err := s.Put(ctx, n, strings.NewReader("x"), 1, client.PutOptions{Lock: stored})
			must(t, err)
			change := compareLocks(c.read, c.source, c.overwrite, now.Add(c.clockAhead))
			if err := change.apply(ctx, s, n, put.VersionID, c.source); !errors.Is(err, c.err) {
				t.Errorf("%s: got the error %v, want %v", name, err, c.err)
			}
			want := c.source
			if c.err != nil {
				want = stored
			}
			got, err := s.ObjectLock(ctx, n, put.VersionID)
			must(t, err)
			if got.Mode != want.Mode || !got.RetainUntil.Equal(want.RetainUntil) {
				t.Errorf("%s: the lock is %+v, want %+v", name, got, want)
			}
		}
	})
}
