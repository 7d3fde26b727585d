package s3

import (
	"errors"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const expireAll = `<LifecycleConfiguration><Rule><ID>a</ID><Filter></Filter><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`

// The disks have too little room even for deletes, and the cluster keeps witnesses.
func TestRevocationsOnFullDisks(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o, ctx := newOutage(t), t.Context()
		s := o.s.cfg.Session // This session may use the reserve for revocations. The gateway uses a view with Ordinary set.
		users, settings := account.Users{Session: s}, catalog.New(s, time.Now)
		o.bucket("full")
		o.store("/full/k", "content")
		o.check(users.Add(ctx, "ann", rights.Data(), account.NewSecret()))
		_, err := users.AddKey(ctx, "ann", account.KeySpec{Name: "one"}, account.NewSecret())
		o.check(err)
		roles := account.Roles{Session: s}
		o.check(roles.Add(ctx, account.Role{Name: "staff"}))

		o.disk.freeMiB.Store(7)
		o.want(o.do("DELETE", "/full/k", ""), 507, "")
		o.want(o.do("PUT", "/full?lifecycle", expireAll), 507, "")
		_, errKey := users.AddKey(ctx, "ann", account.KeySpec{Name: "two"}, account.NewSecret())
		for _, err := range []error{errKey, users.Add(ctx, "bob", rights.Data(), account.NewSecret())} {
			if !errors.Is(err, foci.ErrNoSpace) {
				t.Errorf("an addition returns %v, want ErrNoSpace", err)
			}
		}
		o.check(users.RemoveKey(ctx, "ann", "one"))
		o.check(users.Renew(ctx, "ann", account.NewSecret(), account.Rotation{}))
		o.check(throttle.Store{Session: s}.Set(ctx, throttle.Subject{Kind: throttle.User, Name: "ann"}, throttle.Limit{Requests: 1}))
		o.check(users.Change(ctx, "ann", func(a *account.Access) { a.Disabled = true }))
		o.check(users.Remove(ctx, "ann"))
		o.check(roles.Remove(ctx, "staff"))
		o.check(settings.Store(ctx, "full", catalog.Lifecycle, []byte(expireAll)))
		_, err = job.Store{Session: s}.Get(ctx, "lifecycle") // Storing the first rule defines the job.
		o.check(err)
	})
}

func TestWatchStopsOnlyWritesOverChanges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, w := newDoor(t), new(peer.Watch)
		s, watched := d.s.s, peer.With(d.s.s, peer.Options{Watch: w})
		d.bucket("watched")
		seen, unseen := foci.Name{Bucket: "watched", Key: "seen"}, foci.Name{Bucket: "watched", Key: "unseen"}
		update := func(s *client.Session, n foci.Name) error {
			_, err := s.Update(t.Context(), n, client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) { return append(old, 'x'), nil })
			return err
		}
		_, _ = watched.Stat(t.Context(), seen)
		w.Seal()
		err := errors.Join(update(watched, seen), update(watched, seen), update(s, unseen), update(watched, unseen), update(s, seen))
		if err != nil {
			t.Fatal(err)
		}
		_, errRemove := watched.Remove(t.Context(), seen)
		for _, err := range []error{errRemove, update(watched, seen)} {
			if !errors.Is(err, peer.ErrChanged) {
				t.Errorf("a write over another client's change returns %v", err)
			}
		}
		if w.MayRestart() {
			t.Error("a change that has written may restart")
		}
	})
}
