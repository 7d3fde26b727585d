package portal

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/throttle"
)

const gif = "GIF89a-image"

func testAccessLog(t *testing.T, s *site) {
	ctx := t.Context()
	s.addUser(t, "lola", "logged=rw,lines=rw")
	s.addUser(t, "leo", "")
	for key, content := range map[string]string{"file": "content", "shown": "text", "image": gif, "zip/a": "a", "zip/b": "bb"} {
		s.put(t, "logged", key, content)
	}
	s.put(t, "lines", "first", "")
	check(t, accesslog.Set(ctx, s.admin, "logged", accesslog.Setting{TargetBucket: "lines"}, "lola"))
	p := s.start(t, 0, nil)
	b := s.browser(t).at(p).login("lola")
	b.get("/buckets/download?bucket=logged&key=file", "Range", "bytes=0-2").want(http.StatusPartialContent)
	b.get("/buckets/download?bucket=logged&key=missing").want(http.StatusNotFound)
	b.get("/buckets/object?bucket=logged&key=shown").want(http.StatusOK)
	b.get("/buckets/image?bucket=logged&key=image").want(http.StatusOK)
	b.get("/buckets/archive?bucket=logged&prefix=zip/").want(http.StatusOK)
	b.do("POST", "/buckets/upload?bucket=logged&name=new", strings.NewReader("new"), "X-CSRF-Token", b.csrf).want(http.StatusOK, "stored")
	s.browser(t).at(p).login("leo").get("/buckets/download?bucket=logged&key=file").want(http.StatusForbidden)
	p.Close() // The portal delivers its lines.

	var lines []byte
	for item, err := range s.admin.List(ctx, "lines", client.ListOptions{}) {
		check(t, err)
		r := must(s.admin.Get(ctx, foci.Name{Bucket: "lines", Key: item.Key}, client.GetOptions{}))
		lines = append(lines, must(io.ReadAll(r))...)
		check(t, r.Close())
	}
	for _, want := range []string{
		`user/lola \w+ REST.GET.OBJECT file "GET /buckets/download.*" 206 - 3 7 `,
		`user/lola \w+ REST.GET.OBJECT missing ".*" 404 NoSuchKey - - `,
		`user/lola \w+ REST.GET.OBJECT shown "GET /buckets/object.*" 200 - 4 4 `,
		`user/lola \w+ REST.GET.OBJECT image "GET /buckets/image.*" 200 - 12 12 `,
		`user/lola \w+ REST.GET.OBJECT zip/a "GET /buckets/archive.*" 200 - 1 1 `,
		`user/lola \w+ REST.GET.OBJECT zip/b "GET /buckets/archive.*" 200 - 2 2 `,
		`user/lola \w+ REST.PUT.OBJECT new "POST /buckets/upload.*" 200 - - 3 `,
		`user/leo \w+ REST.GET.OBJECT file ".*" 403 AccessDenied - - `,
	} {
		if !regexp.MustCompile(want).Match(lines) {
			t.Errorf("no line matches %s:\n%s", want, lines)
		}
	}
}

// The clock of the allowances stands still, so that no debt is ever paid off.
func testRateLimits(t *testing.T, s *site) {
	start := time.Now()
	rates := limit.NewRates(func() time.Time { return start }, nil)
	p := s.start(t, 0, func(c *Config) { c.Rates = rates })
	limited := func(user string, l throttle.Limit) *browser {
		s.addUser(t, user, "limited=rw")
		check(t, throttle.Store{Session: s.admin}.Set(t.Context(), throttle.Subject{Kind: throttle.User, Name: user}, l))
		return s.browser(t).at(p).login(user)
	}
	for _, key := range []string{"a", "b"} {
		s.put(t, "limited", key, gif)
	}
	wantRefusals := func(b *browser, text string) {
		t.Helper()
		for _, page := range []string{"download", "image", "archive"} {
			b.get("/buckets/"+page+"?bucket=limited&key=a").want(http.StatusServiceUnavailable, text)
		}
		b.get("/buckets/object?bucket=limited&key=a").want(http.StatusOK, text)
		b.do("POST", "/buckets/upload?bucket=limited&name=new", strings.NewReader("new"), "X-CSRF-Token", b.csrf).want(http.StatusOK, text)
	}

	b := limited("rita", throttle.Limit{Requests: 4})
	b.get("/buckets/archive?bucket=limited").want(http.StatusOK) // Each object counts as a request.
	b.get("/buckets/download?bucket=limited&key=a").want(http.StatusOK)
	b.get("/buckets/object?bucket=limited&key=a").want(http.StatusOK)
	wantRefusals(b, "user rita has reached its limit on requests")

	// A request whose context has ended fails if it must wait for a debt.
	b = limited("rob", throttle.Limit{Bytes: throttle.MinBytes})
	content := strings.Repeat("x", throttle.MinBytes/4)
	b.do("POST", "/buckets/upload?bucket=limited&name=dir/c", strings.NewReader(content), "X-CSRF-Token", b.csrf).want(http.StatusOK, "stored")
	for _, page := range []string{"download", "object", "archive"} {
		b.get("/buckets/"+page+"?bucket=limited&key=dir/c&prefix=dir/").want(http.StatusOK, content)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	pass := must(rates.Admit(ended, []limit.Rule{{Account: limit.Account{Kind: "user", Name: "rob"}, Bytes: throttle.MinBytes}}))
	defer pass.Done(http.StatusOK)
	if pass.Await() == nil {
		t.Error("four transfers of a quarter of the burst, with the frame of a ZIP file, have not used up the burst")
	}
}
