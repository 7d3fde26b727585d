package focifs_test

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

// All nodes check the schedule at once. Together they must take one snapshot, which a reader can list but not remove.
func TestScheduleWithAuthenticationAndEncryption(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, key, encryption := t.Context(), auth.Key{1}, client.Encryption{Key: client.DefaultKey}
		ca := authtest.Authority(t, key)
		x := newFixtureWith(t, 3, focifs.CreateOptions{Encryption: encryption}, func(_ int, c *node.Config) { c.Auth = auth.WithKey(key) },
			authtest.File(t, ca, "admin", rights.Full().String()))
		writer, reader := x.dial(authtest.File(t, ca, "writer", bucket+"=rw")), x.dial(authtest.File(t, ca, "reader", bucket+"=r"))
		fsys, content := x.openWith(writer, focifs.Options{}), randomBytes(1, mib)
		must(t, fsys.WriteFile("file", content, 0o644))
		schedule := fsformat.Schedule{Every: 100_000 * time.Hour, Keep: 3}
		wantError(t, "a reader's schedule", errorOf(fsadmin.SetSchedule(ctx, reader, bucket, schedule)), foci.Denied)
		must(t, errorOf(fsadmin.SetSchedule(ctx, writer, bucket, schedule)))
		var checks errgroup.Group
		for _, n := range x.Nodes {
			s := fsadmin.Scheduler{Client: client.Hosted(n.Peer()), Log: slog.New(slog.DiscardHandler)}
			checks.Go(func() error { return s.Check(ctx, bucket) })
		}
		must(t, errors.Join(checks.Wait(), fsys.Remove("file"), fsys.Close()))

		list, err := fsadmin.Snapshots(ctx, reader, bucket)
		if err != nil || len(list) != 1 || !list[0].Scheduled || list[0].Exclusive <= mib {
			t.Fatalf("the snapshots are %+v, %v; want one that holds the file and its pages", list, err)
		}
		wantError(t, "a reader's removal", fsadmin.RemoveSnapshots(ctx, reader, bucket, list[0].Name), foci.Denied)
		view := x.openWith(reader, focifs.Options{Snapshot: list[0].Name})
		wantContent(t, view, "file", content)
		wantError(t, "a snapshot of a snapshot", errorOf(view.CreateSnapshot("")), syscall.EROFS)
		for _, key := range x.keys("") {
			if info, err := x.objects().Stat(ctx, foci.Name{Bucket: bucket, Key: key}); err != nil || info.Encryption != encryption {
				t.Errorf("%s has encryption %v, %v", key, info.Encryption, err)
			}
		}
	})
}
