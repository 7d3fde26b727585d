package s3

import (
	"encoding/json"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3/livetrace"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// watch starts a watch without a filter.
func (d *door) watch() livetrace.Cursor {
	b, err := d.s.Watchers().Poll(livetrace.Poll{})
	d.check(err)
	return b.Cursor
}

// watchedLine waits for the line of a response, which the gateway adds after it has sent the response.
func (d *door) watchedLine(c livetrace.Cursor, a answer) (line livetrace.Line) {
	d.t.Helper()
	testwait.True(d.t, time.Minute, "the line of the request", func() bool {
		b, err := d.s.Watchers().Poll(livetrace.Poll{Cursor: c})
		d.check(err)
		for _, line = range b.Lines {
			if line.Request == a.header.Get("X-Amz-Request-Id") {
				return true
			}
		}
		return false
	})
	return line
}

func TestWatchedDenialsNameTheirRule(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("watch-rules")
		const policy = `{"Statement":[{"Sid":"Keep","Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::watch-rules/*"}]}`
		d.want(d.do("PUT", "/watch-rules?policy", policy), 204, "")
		c := d.watch()

		a := d.want(d.do("DELETE", "/watch-rules/a", ""), 403, "AccessDenied")
		l := d.watchedLine(c, a)
		if l.User != "tester" || l.Unverified || l.Address != "127.0.0.1" || l.Operation != "DeleteObject" || l.Bucket != "watch-rules" ||
			l.Key != "a" || l.Status != 403 || l.Code != "AccessDenied" || !strings.Contains(l.Reason, `denied by statement 1 ("Keep"`) {
			t.Errorf("the line is %+v", l)
		}
		if strings.Contains(a.body, "Keep") {
			t.Errorf("the client got the explanation: %s", a.body)
		}
		l = d.watchedLine(c, d.send(d.request("PUT", "/watch-rules/a", "")))
		if l.User != "" || !strings.Contains(l.Reason, "no right, policy or ACL allows the request") {
			t.Errorf("the line of an anonymous request is %+v", l)
		}
		if l = d.watchedLine(c, d.do("PUT", "/watch-rules/a", "content")); l.Status != 200 || l.Code != "" || l.Reason != "" {
			t.Errorf("the line of a success is %+v", l)
		}
	})
}

func TestWatchedRequestsShowNoSecret(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("watch-secrets")
		const path, planted = "/watch-secrets/a", "PlantedSecret"
		d.want(d.do("PUT", path, "content"), 200, "")
		session := d.addUser("watch-ann", "watch-secrets=rw").assume()
		c := d.watch()

		answers := session.eachSignature("watch-secrets")
		presigned := session.presign("GET", path, "", sigv4.TokenHeader+"="+session.token)
		query, signature := presigned.URL.RawQuery, presigned.URL.Query().Get("X-Amz-Signature")
		answers["presigned"] = d.want(d.send(presigned), 200, "content")
		answers["wrong key"] = d.want(d.send(d.request("GET", path+"b?"+query, "")), 403, "SignatureDoesNotMatch")
		answers["escaped twice"] = d.send(d.request("GET", path+url.PathEscape("?"+query), ""))
		answers["malformed"] = d.want(d.send(d.request("GET", path, "", "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD",
			"Authorization: AWS4-HMAC-SHA256 Credential=a, SignedHeaders=host, "+planted)), 400, planted)
		answers["parameter"] = d.want(d.do("GET", "/watch-secrets?max-keys="+planted, ""), 400, planted)
		answers["customer key"] = d.do("GET", path, "", "X-Amz-Server-Side-Encryption-Customer-Key: "+planted)
		for name, a := range answers {
			l := d.watchedLine(c, a)
			text, err := json.Marshal(l)
			d.check(err)
			for _, secret := range []string{session.token[:24], session.pair.SecretKey, signature, planted} {
				if strings.Contains(string(text), secret) {
					t.Errorf("%s: the line contains %q: %s", name, secret, text)
				}
			}
			if name == "presigned" && l.User != "watch-ann" || l.Code != "" && l.Reason == "" {
				t.Errorf("%s: the line is %s", name, text)
			}
		}
	})
}

func TestStalledWatcherDelaysNoRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		c := d.watch()
		const requests = 900 // Their lines exceed the watch's buffer.
		target := "/watch-stalled/" + strings.Repeat("k", 1000)
		for range requests {
			w := httptest.NewRecorder()
			d.s.ServeHTTP(w, httptest.NewRequest("PATCH", target, nil))
			if w.Code != 405 {
				t.Fatalf("the status is %d", w.Code)
			}
		}
		b, err := d.s.Watchers().Poll(livetrace.Poll{Cursor: c})
		if err != nil || b.Watch != c.Watch || b.Dropped == 0 || b.Dropped >= requests || len(b.Lines) == 0 {
			t.Errorf("%d lines were dropped and %d returned: %v", b.Dropped, len(b.Lines), err)
		}
	})
}

func TestUnwatchedRequestsAllocateNothing(t *testing.T) {
	s, began := New(Config{}), time.Now()
	c := s.newCall(request.New(httptest.NewRecorder(), httptest.NewRequest("GET", "/bucket/key", nil)))
	allocations := testing.AllocsPerRun(1000, func() {
		c.req.Watched = s.watchers.Watched()
		c.tellWatchers(began, s3err.AccessDenied)
	})
	if allocations != 0 {
		t.Errorf("a request allocates %v times for watchers that do not exist", allocations)
	}
}
