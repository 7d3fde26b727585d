package s3

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// throttledDoor is a gateway that counts its refusals.
type throttledDoor struct {
	*door
	refusals atomic.Int64
}

func newThrottledDoor(t *testing.T) *throttledDoor {
	d := new(throttledDoor)
	d.door = newDoor(t, func(c *Config) {
		c.WebsiteDomain = "sites.test"
		c.Rates = limit.NewRates(time.Now, func(_, _ string) { d.refusals.Add(1) })
	})
	return d
}

// limit sets a limit, and waits until the caches have expired and earlier requests have stopped counting against it.
func (d *throttledDoor) limit(kind throttle.Kind, name string, l throttle.Limit) {
	d.t.Helper()
	d.check(throttle.Store{Session: d.s.s}.Set(d.t.Context(), throttle.Subject{Kind: kind, Name: name}, l))
	bubble.Sleep(30 * time.Second)
}

func TestRateLimits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newThrottledDoor(t)
		d.bucket("limited")
		d.want(d.do("PUT", "/limited/a", "x"), 200, "")
		alice, stranger := d.addUser("alice", "limited=rw"), d.addUser("stranger", "other=rw")
		const deletion = "<Delete><Object><Key>b</Key></Object></Delete>"

		// A user shares one allowance with its keys and sessions, and refused requests are free.
		key, session := d.addKey("alice", "app", "limited=r"), alice.assume()
		d.limit(throttle.User, "alice", throttle.Limit{Requests: 3})
		for range 4 {
			d.want(d.with(account.Pair{AccessKey: "alice", SecretKey: "not the secret"}).do("GET", "/limited/a", ""), 403, "")
			d.want(key.do("PUT", "/limited/a", "y"), 403, "")
		}
		for _, status := range []int{200, 503} {
			for _, h := range []holder{alice, key, session} {
				d.want(h.do("GET", "/limited/a", ""), status, "")
			}
		}
		d.want(alice.postForm("limited", map[string]string{"key": "form"}), 503, "SlowDown")
		d.want(alice.do("POST", "/limited?delete", deletion), 503, "user alice has reached its limit on requests")
		d.want(d.do("GET", "/limited/a", ""), 200, "")
		if n := d.refusals.Load(); n != 5 {
			t.Errorf("%d refusals were counted, want 5", n)
		}

		// Each holder of a role has its own allowance.
		d.limit(throttle.User, "alice", throttle.Limit{})
		d.check(account.Roles{Session: d.s.s}.Add(t.Context(), account.Role{Name: "readers", Rights: "limited=r", Users: []string{"alice", "stranger"}}))
		d.limit(throttle.Role, "readers", throttle.Limit{Requests: 1})
		for _, user := range []holder{alice, stranger} {
			for _, status := range []int{200, 503} {
				d.want(user.assume("RoleArn=arn:aws:iam::000000000000:role/readers").do("GET", "/limited/a", ""), status, "")
			}
		}

		// Neither strangers nor anonymous readers lock the users out of a bucket.
		d.putPolicy("limited", `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/a"}`)
		d.limit(throttle.Bucket, "limited", throttle.Limit{Requests: 1})
		d.want(stranger.do("POST", "/limited?delete", deletion), 200, "AccessDenied")
		d.want(d.unsigned("/limited/private"), 403, "")
		d.want(d.unsigned("/limited/a"), 200, "")
		d.want(d.unsigned("/limited/a"), 503, "SlowDown")
		d.want(alice.do("GET", "/limited/a", ""), 200, "")
		d.want(d.do("GET", "/limited/a", ""), 503, "bucket limited")

		d.limitsCopySources(stranger)
		d.limitsWebsites()
		d.limitsBytes(alice)
	})
}

// limitsBytes checks that uploads, copies and downloads share one allowance.
func (d *throttledDoor) limitsBytes(alice holder) {
	d.limit(throttle.Bucket, "limited", throttle.Limit{})
	content := strings.Repeat("x", 20<<10)
	d.limit(throttle.User, "alice", throttle.Limit{Bytes: throttle.MinBytes})
	d.want(alice.do("PUT", "/limited/b", content), 200, "")
	d.want(alice.do("PUT", "/limited/c", "", "X-Amz-Copy-Source: /limited/b", "X-Amz-Checksum-Algorithm: SHA1"), 200, "")
	d.want(alice.do("GET", "/limited/c", "", "Range: bytes=1-"), 206, content[1:])
	began := time.Now()
	d.want(alice.do("GET", "/limited/c", ""), 200, content)
	if took := time.Since(began); took < 240*time.Millisecond { // 80 KiB are a quarter of a second above the burst.
		d.t.Errorf("the download paused for only %v", took)
	}
}

// limitsCopySources checks that a copy counts against its source's bucket, unless the client may not read the source.
func (d *throttledDoor) limitsCopySources(stranger holder) {
	d.bucket("other")
	d.limit(throttle.Bucket, "limited", throttle.Limit{Requests: 1})
	d.want(d.do("PUT", "/other/a", "", "X-Amz-Copy-Source: /limited/a"), 200, "")
	d.want(d.do("PUT", "/other/a", "", "X-Amz-Copy-Source: /limited/a"), 503, "bucket limited")
	d.want(stranger.do("PUT", "/other/a", "", "X-Amz-Copy-Source: /limited/private"), 403, "")
}

// limitsWebsites checks that a website's pages and its error document count, and that a plain refusal does not.
func (d *throttledDoor) limitsWebsites() {
	site := testSite{d.door, "other"}
	site.configure(siteDocuments)
	site.upload("index.html")
	site.upload("error.html")
	const allowPage = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/index.html"}`
	d.putPolicy("other", allowPage)
	d.limit(throttle.Bucket, "other", throttle.Limit{Requests: 1})
	d.want(site.visit("GET", "/a"), 403, "AccessDenied")
	d.want(site.visit("GET", "/"), 200, "page index.html")
	d.want(site.visit("GET", "/"), 503, "SlowDown")
	d.putPolicy("other", strings.Replace(allowPage, "index", "error", 1))
	d.limit(throttle.Bucket, "other", throttle.Limit{Requests: 2})
	for range 2 {
		d.want(site.visit("GET", "/a"), 403, "page error.html")
	}
	d.want(site.visit("GET", "/a"), 503, "SlowDown")
}

// BenchmarkAdmission measures what the limits of a user and a bucket add to a small get, once they are cached.
func BenchmarkAdmission(b *testing.B) {
	d, name := newBenchDoor(b), "bench-"+account.NewSecret()[:8]
	d.bucket(name)
	d.addUser(name, "*=rw")
	for _, kind := range []throttle.Kind{throttle.User, throttle.Bucket} {
		l := throttle.Limit{Requests: throttle.MaxRequests, Bytes: throttle.MaxBytes}
		d.check(throttle.Store{Session: d.s.s}.Set(b.Context(), throttle.Subject{Kind: kind, Name: name}, l))
	}
	user, content := &account.Client{Name: name, Identity: account.Identity{User: name}}, make([]byte, 1<<10)
	b.ReportAllocs()
	for b.Loop() {
		pass, err := d.s.throttle.Admit(b.Context(), user, name)
		d.check(errors.Join(err, pass.Await()))
		w, err := pass.Writer(io.Discard, int64(len(content)), nil)
		d.check(err)
		_, _ = w.Write(content)
		pass.Done(http.StatusServiceUnavailable) // The refund keeps the loop within the limit.
	}
}
