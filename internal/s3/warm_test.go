package s3

import (
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// visitedDoor returns a server that has served a put to a new bucket.
func visitedDoor(t *testing.T, bucket string, keepWarm time.Duration) *door {
	d := newDoor(t, func(c *Config) { c.KeepWarm = keepWarm })
	d.bucket(bucket)
	d.want(d.do("PUT", "/"+bucket+"/k", "content"), 200, "")
	return d
}

// denyGetsElsewhere stores a policy through another server.
func (d *door) denyGetsElsewhere(bucket string) {
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*"}]}`
	d.want(d.another().do("PUT", "/"+bucket+"?policy", policy), 204, "")
}

func TestReturningVisitorPreloadsTheSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const bucket = "warm-preload"
		d := visitedDoor(t, bucket, 0)
		bubble.Sleep(2 * time.Second)
		forger := *d
		forger.pair.SecretKey = "wrong"
		d.want(forger.do("GET", "/"+bucket+"/k", ""), 403, "SignatureDoesNotMatch") // Only the preload reads the policy.
		d.denyGetsElsewhere(bucket)
		d.want(d.do("GET", "/"+bucket+"/k", ""), 200, "content")

		bubble.Sleep(time.Second) // A preloaded record expires like any other.
		d.want(d.do("GET", "/"+bucket+"/k", ""), 403, "AccessDenied")
	})
}

func TestKeepWarmReadsSettingsBeforeTheyExpire(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const bucket = "warm-refresh"
		d := visitedDoor(t, bucket, time.Hour)
		d.denyGetsElsewhere(bucket)
		bubble.Sleep(refreshEvery)
		d.want(d.do("GET", "/"+bucket+"/k", ""), 403, "AccessDenied")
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
