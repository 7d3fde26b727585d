package objectlock

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestComplianceRetention(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{}), t.Context()
		lock := retained(client.Compliance, time.Hour)
		v := c.put("doc", []byte("one"), lock)
		if got := c.lockOf(v); got != lock {
			t.Errorf("the lock is %+v, want %+v", got, lock)
		}
		c.wantLocked("delete", c.delete(c.bypass, v))
		c.wantLocked("shorten", c.bypass.SetRetention(ctx, v.name, v.id, client.Compliance, lock.RetainUntil.Add(-time.Second)))
		c.wantLocked("weaken", c.bypass.SetRetention(ctx, v.name, v.id, client.Governance, lock.RetainUntil))
		c.wantLocked("remove", c.bypass.SetRetention(ctx, v.name, v.id, "", time.Time{}))
		lock.RetainUntil = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
		c.must(c.s.SetRetention(ctx, v.name, "", lock.Mode, lock.RetainUntil))
		if got := c.lockOf(v); got != lock {
			t.Errorf("the extended lock is %+v, want %+v", got, lock)
		}

		unlocked := c.put("doc", []byte("two"), client.ObjectLock{})
		c.wantLocked("expire below content", c.bypass.ExpireVersion(ctx, v.name, v.id))
		marker, err := c.s.Delete(ctx, v.name, client.Condition{})
		c.must(err)
		c.wantLocked("expire below a marker", c.bypass.ExpireVersion(ctx, v.name, v.id))
		c.wantKind("lock a marker", foci.Invalid, c.s.SetLegalHold(ctx, v.name, marker.VersionID, true))
		c.must(c.s.ExpireVersion(ctx, v.name, unlocked.id))
		c.wantKind("lock a deleted version", foci.NotFound, c.s.SetLegalHold(ctx, v.name, unlocked.id, true))
		if current, err := c.s.Undelete(ctx, v.name); err != nil || current.ID != v.id {
			t.Errorf("undelete: %+v, %v", current, err)
		}
		c.wantLocked("delete after the undelete", c.delete(c.bypass, v))
		c.wantIntact(v)
	})
}

func TestGovernanceAndLegalHoldNeedTheAdminRight(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{}), t.Context()
		user := c.dial(bucket + "=rw").Session(client.SessionOptions{BypassGovernance: true})
		reader := c.dial(bucket + "=r").Session(client.SessionOptions{})
		lock := retained(client.Governance, time.Hour)
		v := c.put("doc", []byte("one"), lock)
		c.wantLocked("delete without bypass", c.delete(c.s, v))
		c.wantLocked("bypass without admin", c.delete(user, v))
		c.wantLocked("shorten without admin", user.SetRetention(ctx, v.name, v.id, lock.Mode, time.Now()))
		c.wantLocked("change the mode without bypass", c.s.SetRetention(ctx, v.name, v.id, client.Compliance, lock.RetainUntil))
		c.wantKind("hold without write", foci.Denied, reader.SetLegalHold(ctx, v.name, v.id, true))
		_, err := c.dial("other=rw").Session(client.SessionOptions{}).ObjectLock(ctx, v.name, v.id)
		c.wantKind("read without read", foci.Denied, err)

		c.must(user.SetLegalHold(ctx, v.name, v.id, true))
		if got, err := reader.ObjectLock(ctx, v.name, v.id); err != nil || !got.LegalHold || got.Mode != lock.Mode {
			t.Errorf("the lock is %+v, %v", got, err)
		}
		c.wantLocked("bypass a hold", c.delete(c.bypass, v))
		c.wantLocked("lift without admin", user.SetLegalHold(ctx, v.name, v.id, false))
		c.must(c.s.SetLegalHold(ctx, v.name, v.id, false))
		if got := c.lockOf(v); got.LegalHold || !got.HoldReleased {
			t.Errorf("the lock is %+v after the hold was lifted", got)
		}
		c.wantIntact(v)
		c.must(c.delete(c.bypass, v))
		c.wantKind("delete again", foci.NotFound, c.delete(c.s, v))
	})
}

func TestEveryWriteGetsItsLock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{Mode: client.Compliance, Days: 2}), t.Context()
		own := retained(client.Governance, time.Hour)
		began, source := time.Now(), c.put("source", large(1), client.ObjectLock{LegalHold: true})
		copied := func(key string, lock client.ObjectLock) version {
			r, err := c.s.Copy(ctx, name(key), source.name, client.CopyOptions{PutOptions: client.PutOptions{Lock: lock}})
			c.must(err)
			return version{name(key), r.VersionID, source.content}
		}
		appended := func(old version, more []byte) version {
			r, err := c.s.Append(ctx, old.name, bytes.NewReader(more), int64(len(more)))
			c.must(err)
			return version{old.name, r.VersionID, append(bytes.Clone(old.content), more...)}
		}
		u, err := c.s.Upload(name("parts"))
		c.must(err)
		_, err = u.Part(ctx, 1, strings.NewReader("part"), 4)
		c.must(err)
		r, err := u.Complete(ctx, nil, client.PutOptions{Lock: own})
		c.must(err)

		small := c.put("small", []byte("a"), own)
		for _, v := range []version{small, copied("copy", own), {name("parts"), r.VersionID, []byte("part")}} {
			if got := c.lockOf(v); got != own {
				t.Errorf("%v has the lock %+v, want %+v", v.name, got, own)
			}
			c.wantIntact(v)
		}
		for _, v := range []version{source, copied("plain copy", client.ObjectLock{}), appended(small, []byte("b")), appended(source, []byte("c"))} {
			got := c.lockOf(v) // The retention counts from the version's timestamp, which may be slightly ahead of the clock.
			if start := got.RetainUntil.AddDate(0, 0, -2); got.Mode != client.Compliance || start.Before(began) || time.Until(start) > time.Millisecond || got.LegalHold != (v.id == source.id) {
				t.Errorf("%v has the lock %+v, want the default from %v", v.name, got, began)
			}
			c.wantLocked("delete", c.delete(c.bypass, v))
			c.wantIntact(v, small)
		}
	})
}

func TestOnlyTagsAndACLChange(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{Mode: client.Compliance, Years: 1}), t.Context()
		r, err := c.s.Put(ctx, name("doc"), strings.NewReader("one"), 3, client.PutOptions{Meta: client.Meta([]byte(`{"md5":"x"}`))})
		c.must(err)
		v := version{name("doc"), r.VersionID, []byte("one")}
		set := func(meta string) error {
			_, err := c.s.SetMeta(ctx, v.name, v.id, func([]byte) ([]byte, error) { return []byte(meta), nil })
			return err
		}
		for _, tagged := range []string{`{"tags":"a=1","md5":"x"}`, `{"md5":"x","s3_acl":"public-read"}`} { // as the current version, and as an older one
			c.must(set(tagged))
			c.wantLocked("change other metadata", set(`{"md5":"y"}`))
			if got, err := c.s.StatVersion(ctx, v.name, v.id); err != nil || string(got.Meta) != tagged {
				t.Errorf("the metadata is %q, %v", got.Meta, err)
			}
			c.put("doc", []byte("two"), client.ObjectLock{})
		}
		c.maintain()
		c.wantIntact(v)
	})
}

func TestOneClockCannotEndARetention(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newLocked(t, client.BucketLock{Mode: client.Compliance, Days: 1})
		c.ahead[0].Store(int64(-50 * time.Second))
		began := time.Now()
		if got := c.lockOf(c.put("default", nil, client.ObjectLock{})); got.RetainUntil.Before(began.AddDate(0, 0, 1)) {
			t.Errorf("a slow clock has shortened the default retention to %v", got.RetainUntil)
		}
		c.ahead[0].Store(0)
		v := c.put("doc", []byte("one"), retained(client.Compliance, 45*time.Second))
		for i := range c.ahead { // 50 seconds are too few to take a node out of quorum.
			c.ahead[i].Store(int64(50 * time.Second))
			c.wantLocked("one fast clock", c.delete(c.bypass, v))
			c.ahead[i].Store(0)
		}
		c.wantIntact(v)
		for i := range c.ahead {
			c.ahead[i].Store(int64(50 * time.Second))
		}
		c.must(c.delete(c.s, v))
	})
}

func TestRetentionRacesWithDeletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newLocked(t, client.BucketLock{})
		other := c.dial("*=rw").Session(client.SessionOptions{})
		for i := range 20 {
			v := c.put("doc", []byte{byte(i)}, client.ObjectLock{})
			var locked, deleted error
			var wg sync.WaitGroup
			wg.Go(func() {
				locked = c.s.SetRetention(t.Context(), v.name, v.id, client.Compliance, time.Now().Add(time.Hour))
			})
			wg.Go(func() {
				for range 2 * i { // Vary the head start of the retention.
					_, _ = other.StatVersion(t.Context(), v.name, v.id)
				}
				deleted = c.delete(other, v)
			})
			if wg.Wait(); locked == nil {
				c.wantLocked("delete", deleted)
				c.wantIntact(v)
			} else if c.wantKind("lock", foci.NotFound, locked); deleted != nil {
				t.Errorf("both requests failed: %v", deleted)
			}
		}
	})
}

func TestVersionsFromBeforeTheLock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t), t.Context()
		_, err := c.s.Put(ctx, name("early"), strings.NewReader(""), 0, client.PutOptions{Lock: client.ObjectLock{LegalHold: true}})
		c.wantKind("a lock without object lock", foci.Invalid, err)
		unversioned := c.put("plain", large(1), client.ObjectLock{})
		_, err = c.s.Append(ctx, unversioned.name, strings.NewReader("x"), 1)
		c.must(err)
		unversioned.content = append(unversioned.content, 'x')
		c.wantKind("a hold without object lock", foci.Invalid, c.s.SetLegalHold(ctx, unversioned.name, "", true))
		c.wantKind("object lock without versioning", foci.Invalid, c.admin.SetBucket(ctx, bucket, client.BucketSettings{ObjectLock: &client.BucketLock{}}))
		c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Versioning: client.VersioningSuspended}))
		c.put("doc", []byte("replaced"), client.ObjectLock{})
		null := c.put("doc", []byte("null"), client.ObjectLock{})
		c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
		old, spare := c.put("other", []byte("old"), client.ObjectLock{}), c.put("other", []byte("spare"), client.ObjectLock{})

		c.enable(client.BucketLock{})
		c.wantKind("suspend", foci.Invalid, c.admin.SetBucket(ctx, bucket, client.BucketSettings{Versioning: client.VersioningSuspended}))
		for _, v := range []version{unversioned, null, old} {
			c.must(c.s.SetLegalHold(ctx, v.name, v.id, true))
			c.must(c.delete(c.s, c.put(v.name.Key, []byte("new"), client.ObjectLock{})))
			c.wantLocked("delete", c.delete(c.bypass, v))
		}
		c.must(c.Stop(2))
		if err := c.s.SetLegalHold(ctx, spare.name, spare.id, true); err == nil || !strings.Contains(err.Error(), "needs every group") {
			t.Errorf("the first lock while a group is down: %v", err)
		}
		c.must(c.s.SetRetention(ctx, old.name, old.id, client.Compliance, time.Now().Add(time.Hour)))
		c.must(c.delete(c.s, spare))
		c.wantLocked("delete while a group is down", c.delete(c.bypass, old))
		c.wantIntact(unversioned, null, old)
	})
}

func TestUnlockedContentIsFreed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{}), t.Context()
		part := func(key string) (*client.Upload, client.Part) {
			u, err := c.s.Upload(name(key))
			c.must(err)
			p, err := u.Part(ctx, 1, bytes.NewReader(large(2)), int64(len(large(2))))
			c.must(err)
			return u, p
		}
		aborted, _ := part("aborted")
		c.must(aborted.Abort(ctx))
		_, released := part("released")
		c.must(c.s.Release(ctx, name("released"), released))
		c.must(c.delete(c.s, c.put("deleted", large(1), client.ObjectLock{})))

		completed, p := part("kept")
		r, err := completed.Complete(ctx, nil, client.PutOptions{Lock: retained(client.Compliance, time.Hour)})
		c.must(err)
		second, err := c.s.Upload(name("kept"))
		c.must(err)
		c.wantLocked("abort a completed part", second.Abort(ctx, p))
		c.must(c.s.Release(ctx, name("kept"), p))
		testwait.True(t, patience, "only the locked version uses space", func() bool {
			all, err := topology.Compactions(ctx, c.admin, true)
			return err == nil && unfinished(all, func(r report.CompactionReport) bool { return r.Live > foci.MaxPayload+1<<20 }) == nil
		})
		c.wantIntact(version{name("kept"), r.VersionID, large(2)})
	})
}

// Replicas compare the plain text of a version, although each of them stores other ciphertext.
func TestEncryptedVersionsAreLocked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{Mode: client.Governance, Days: 1}), t.Context()
		c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Encryption: &client.Encryption{Key: client.DefaultKey}}))
		for _, content := range [][]byte{[]byte("small"), large(1)} {
			v := c.put("doc", content, client.ObjectLock{})
			_, err := c.s.SetMeta(ctx, v.name, v.id, func([]byte) ([]byte, error) { return []byte(`{"tags":"a=1"}`), nil })
			c.must(err)
			c.must(c.delete(c.bypass, c.put("doc", []byte("newer"), client.ObjectLock{})))
			c.must(c.s.SetLegalHold(ctx, v.name, v.id, true))
			c.wantLocked("delete", c.delete(c.bypass, v))
			c.wantIntact(v)
		}
	})
}

func TestConcurrentWritersKeepEveryVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newLocked(t, client.BucketLock{Mode: client.Compliance, Days: 1})
		all := make([]version, 48)
		var wg sync.WaitGroup
		for i := range all {
			wg.Go(func() {
				v := version{name: name(string(rune('a' + i%12))), content: []byte{byte(i)}}
				r, err := c.admin.Session(client.SessionOptions{Timeout: patience}).Put(t.Context(), v.name, bytes.NewReader(v.content), 1, client.PutOptions{})
				if v.id = r.VersionID; err != nil {
					t.Error(err)
				}
				all[i] = v
			})
		}
		wg.Wait()
		c.maintain()
		c.wantIntact(all...)
		for _, v := range all {
			c.wantLocked("delete", c.delete(c.bypass, v))
		}
	})
}
