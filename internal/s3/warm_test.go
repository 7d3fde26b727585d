package s3

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// visitedDoor returns a server that has served a put to a new bucket, and a function that advances the server's stopped clock.
func visitedDoor(t *testing.T, bucket string, keepWarm time.Duration) (*door, func(time.Duration)) {
	start, passed := time.Now(), new(atomic.Int64)
	d := newDoorWith(t, func(c *Config) {
		c.KeepWarm = keepWarm
		c.Now = func() time.Time { return start.Add(time.Duration(passed.Load())) }
	})
	d.bucket(bucket)
	d.want(d.do("DELETE", "/"+bucket+"?policy", ""), 204, "") // With -count, an earlier run has left a policy.
	d.want(d.do("PUT", "/"+bucket+"/k", "content"), 200, "")
	return d, func(by time.Duration) { passed.Add(int64(by)) }
}

// denyGetsElsewhere stores a policy through another server.
func (d *door) denyGetsElsewhere(bucket string) {
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*"}]}`
	d.want(d.another().do("PUT", "/"+bucket+"?policy", policy), 204, "")
}

func TestReturningVisitorPreloadsTheSettings(t *testing.T) {
	t.Parallel()
	const bucket = "warm-preload"
	d, advance := visitedDoor(t, bucket, 0)
	advance(2 * time.Second)
	forger := *d
	forger.pair.SecretKey = "wrong"
	d.want(forger.do("GET", "/"+bucket+"/k", ""), 403, "SignatureDoesNotMatch") // Only the preload reads the policy.
	d.denyGetsElsewhere(bucket)
	d.want(d.do("GET", "/"+bucket+"/k", ""), 200, "content")

	advance(time.Second + time.Nanosecond) // A preloaded record expires like any other.
	d.want(d.do("GET", "/"+bucket+"/k", ""), 403, "AccessDenied")
}

func TestKeepWarmReadsSettingsBeforeTheyExpire(t *testing.T) {
	t.Parallel()
	const bucket = "warm-refresh"
	d, advance := visitedDoor(t, bucket, time.Hour)
	d.denyGetsElsewhere(bucket)
	advance(refreshEvery)
	testwait.Until(t, time.Minute, "the policy is refreshed", func() error {
		if a := d.do("GET", "/"+bucket+"/k", ""); a.status != 403 {
			return fmt.Errorf("the status is %d", a.status)
		}
		return nil
	})
}

func TestVisitorsAreLimited(t *testing.T) {
	var vs visitors
	start, key := time.Unix(1000, 0), visitorKey{"key", "bucket"}
	if _, due := vs.due(key, start); due {
		t.Error("a stranger causes a preload")
	}
	vs.note(key, new(account.Client), start)
	for i, want := range []bool{true, false} {
		if _, due := vs.due(key, start.Add(time.Minute)); due != want {
			t.Errorf("request %d after a pause: due is %v", i, due)
		}
	}
	if recent := vs.since(start); len(recent) > 0 {
		t.Errorf("requests that were not authorized keep %v warm", recent)
	}
	for i := range 2 * maxVisitors {
		vs.note(visitorKey{"key", strconv.Itoa(i)}, new(account.Client), start)
	}
	if n := len(vs.since(time.Time{})); n != maxVisitors {
		t.Errorf("%d visitors, want %d", n, maxVisitors)
	}
}
