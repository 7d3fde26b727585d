package explorer

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/testing/check"
)

// longestRetention limits the object locks, so that the end of a life can delete everything.
const longestRetention = 2 * time.Minute

// briefRetention is the longest retention that is meant to end while requests run.
const briefRetention = 5 * time.Second

// A legal hold goes through these states in order, and at most once. A request with an unknown outcome leaves the hold
// in the state placing or lifting.
const (
	unheld = iota
	placing
	held
	lifting
	lifted
)

// drawLock returns the options of a write to a bucket with object lock.
func drawLock(r *rand.Rand) (o minio.PutObjectOptions) {
	if r.IntN(2) == 0 {
		o.Mode = pick(r, []minio.RetentionMode{minio.Compliance, minio.Governance})
		o.RetainUntilDate = time.Now().Add(pick(r, []time.Duration{briefRetention, longestRetention / 2, longestRetention})).Truncate(time.Second)
	}
	if r.IntN(6) == 0 {
		o.LegalHold = minio.LegalHoldEnabled
	}
	return o
}

// newVersion describes the version that a write with the given options has added.
func newVersion(key, name, id string, o minio.PutObjectOptions) version {
	v := version{key: key, name: name, id: id, mode: o.Mode, lockedUntil: o.RetainUntilDate, hold: new(atomic.Int32), mayBeBypassed: new(atomic.Bool)}
	if o.LegalHold != "" {
		v.hold.Store(held)
	}
	return v
}

func (v version) isRetained() bool { return time.Now().Before(v.lockedUntil) }

// deleteVersion deletes a version by its ID. With hasBypass, the client must be an administrator. The model takes a
// refused deletion for failed, so the version must stay even after its protection has ended.
func (c *s3Client) deleteVersion(ctx context.Context, b *bucket, v version, hasBypass bool) error {
	bypasses := hasBypass && v.mode == minio.Governance
	if bypasses {
		v.mayBeBypassed.Store(true)
	}
	wasRetained, holdBefore := v.isRetained() && !bypasses, v.hold.Load()
	end := c.model.begin(&check.VersionOp{Key: b.path(v.key), Action: check.DeleteVersion, Name: v.name})
	err := c.core.RemoveObject(ctx, b.Name, v.key, minio.RemoveObjectOptions{VersionID: v.id, GovernanceBypass: hasBypass})
	var refusals []string
	if wasRetained || holdBefore != lifted && v.hold.Load() != unheld {
		refusals = []string{minio.AccessDenied}
	}
	outcome, err := c.outcome(err, refusals...)
	end(outcome)
	isProtected := holdBefore == held && v.hold.Load() == held || v.isRetained() && !v.mayBeBypassed.Load()
	if outcome == check.Acknowledged && isProtected {
		c.fail("lock", "a protected version of %s was deleted: %+v; bypass: %t", b.Name, v, hasBypass)
	}
	return err
}

// toggleHold places the first legal hold of a version, or lifts that hold. The client must be an administrator.
func (c *s3Client) toggleHold(ctx context.Context, b *bucket, v version) error {
	o := minio.PutObjectLegalHoldOptions{VersionID: v.id}
	var refusals []string
	switch {
	case v.hold.CompareAndSwap(unheld, placing):
		o.Status, refusals = new(minio.LegalHoldEnabled), []string{minio.NoSuchKey, minio.NoSuchVersion}
	case v.hold.CompareAndSwap(held, lifting):
		o.Status = new(minio.LegalHoldDisabled)
	default:
		return nil
	}
	outcome, err := c.outcome(c.core.PutObjectLegalHold(ctx, b.Name, v.key, o), refusals...)
	if outcome == check.Acknowledged {
		v.hold.Add(1)
	}
	return err
}

// outlastLock sends forbidden requests while a machine is cut off, and lets the protection end before the machine
// receives them. A request that was refused must have no effect even then.
func (l *life) outlastLock(r *rand.Rand) {
	b := pick(r, where(l.buckets, func(b *bucket) bool { return b.IsLocked }))
	gateway, victim := pick(r, l.site.members()), pick(r, l.site.members())
	if gateway == nil {
		return
	}
	o := minio.PutObjectOptions{Mode: minio.Compliance, RetainUntilDate: time.Now().Add(briefRetention).Truncate(time.Second)}
	err := withUser(gateway, adminUser, func(ctx context.Context, c *s3Client) error {
		before := len(b.knownVersions())
		for _, o := range []minio.PutObjectOptions{o, o, {LegalHold: minio.LegalHoldEnabled}} {
			if err := c.write(ctx, b, drawKey(r), l.drawSize(r), (*s3Client).putWhole, o, nil); err != nil {
				return err
			}
		}
		added := b.knownVersions()[before:]
		if len(added) < 3 { // A quota has refused a write.
			return nil
		}
		retained, weakened, onHold := added[0], added[1], added[2]
		time.Sleep(time.Until(o.RetainUntilDate) - pick(r, []time.Duration{50 * time.Microsecond, time.Millisecond, time.Second}))

		wasIsolated := victim.isIsolated
		victim.isIsolated = true
		l.site.rewire()
		l.logf("isolate %v for a moment, and send forbidden requests through %v", victim, gateway)
		var isRefused bool
		l.clients.Go(func() { isRefused = c.isModeChangeRefused(ctx, b, weakened) })
		l.clients.Go(func() { _ = c.deleteVersion(ctx, b, retained, false) }) // The model has the outcomes.
		l.clients.Go(func() { _ = c.deleteVersion(ctx, b, onHold, false) })
		if !b.isMirrored.Load() {
			pause := thinkTime(r)
			l.clients.Go(func() {
				time.Sleep(pause)
				_ = c.toggleHold(ctx, b, onHold)
			})
		}
		time.Sleep(pick(r, []time.Duration{1500 * time.Millisecond, 4 * time.Second}))
		victim.isIsolated = wasIsolated
		l.site.rewire()
		l.faulted(r, false, nil)
		l.clients.Wait()

		time.Sleep(time.Second)
		if mode, _, err := c.core.GetObjectRetention(ctx, b.Name, weakened.key, weakened.id); err == nil && isRefused && *mode != weakened.mode {
			l.fail("lock", "a refused request has changed the mode of the version %s of %s", weakened.name, b.path(weakened.key))
		}
		return errors.Join(c.readVersion(ctx, b, retained), c.readVersion(ctx, b, onHold))
	})
	l.logf("let the locks end: %v", err)
}

// isModeChangeRefused tries to turn a compliance retention into a governance retention. The new retention is so brief that
// it ends before the step does.
func (c *s3Client) isModeChangeRefused(ctx context.Context, b *bucket, v version) bool {
	o := minio.PutObjectRetentionOptions{VersionID: v.id, Mode: new(minio.Governance), RetainUntilDate: new(v.lockedUntil.Add(time.Second))}
	return codeOf(c.core.PutObjectRetention(ctx, b.Name, v.key, o)) == minio.AccessDenied
}

// shortenRetention tries to end a retention early, which needs a bypass even in governance mode.
func (c *s3Client) shortenRetention(ctx context.Context, b *bucket, v version) {
	o := minio.PutObjectRetentionOptions{VersionID: v.id, Mode: new(minio.Governance), RetainUntilDate: new(time.Now().Add(time.Second))}
	if c.core.PutObjectRetention(ctx, b.Name, v.key, o) == nil && time.Until(v.lockedUntil) > 2*time.Second {
		c.fail("lock", "the retention of the version %s of %s was shortened", v.name, b.path(v.key))
	}
}

// erase lifts the legal hold of a version if necessary, and deletes the version. The client must be an administrator.
func (c *s3Client) erase(ctx context.Context, bucket, key, id string) error {
	remove := func() error { return c.core.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{VersionID: id}) }
	if err := remove(); codeOf(err) != minio.AccessDenied {
		return err
	}
	o := minio.PutObjectLegalHoldOptions{VersionID: id, Status: new(minio.LegalHoldDisabled)}
	if err := c.core.PutObjectLegalHold(ctx, bucket, key, o); err != nil {
		return err
	}
	return remove()
}
