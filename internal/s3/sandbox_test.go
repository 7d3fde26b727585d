package s3

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

const (
	sandboxBucket = "sandbox"
	oneDay        = 24 * time.Hour
)

// sandboxEpoch is noon of day 0. It is in the past because a writer lowers its timestamps to the
// node's clock but does not raise them.
var sandboxEpoch = time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)

// sandbox is an in-memory node with an S3 gateway, one bucket, and a calendar that the test
// advances. Tests use it through the S3 API, so they do not depend on how versions are stored.
type sandbox struct {
	t       testing.TB
	cluster *testcluster.Cluster
	server  *Server
	http    *http.Client
	session *client.Session
	pair    account.Pair
	began   time.Time
	day     atomic.Int64
	onClock atomic.Pointer[func()] // onClock runs whenever the gateway reads its clock.
}

func newSandbox(t testing.TB) *sandbox {
	s := &sandbox{t: t, began: time.Now()}
	c := testcluster.Start(t, testcluster.Config{Dir: "/data", Tables: testcluster.Nodes(1), Change: func(_ int, cfg *node.Config) {
		cfg.FS, cfg.Now = vfs.NewCrashable(), func() int64 { return s.now().UnixNano() }
	}})
	s.cluster = c
	own := client.Hosted(c.Nodes[0].Peer())
	s.session = own.Session(client.SessionOptions{})
	var err error
	s.server, err = Serve(Config{
		Network: c.Network, Listen: "127.0.0.1:0", Session: s.session, Ready: func() bool { return true }, Denied: c.Nodes[0].Denied,
		Clients: account.NewDirectory(nil, account.Users{Session: s.session}), Log: testcluster.Logger(),
		Now: func() time.Time {
			if f := s.onClock.Load(); f != nil {
				(*f)()
			}
			return s.now()
		},
	})
	s.check(err)
	t.Cleanup(func() { s.check(s.server.Close()) })
	s.http = bubble.Client(t)
	s.pair, err = account.NewPair(account.Open, "tester", rights.Full())
	s.check(err)
	s.must("PUT", "", "", "")
	return s
}

func (s *sandbox) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *sandbox) now() time.Time {
	return sandboxEpoch.Add(time.Duration(s.day.Load())*oneDay + time.Since(s.began))
}

// runRules applies the lifecycle rules of all buckets as of the given time. It saves no progress.
func (s *Server) runRules(ctx context.Context, now time.Time) error {
	run := lifecycle.Run{Catalog: s.catalog, Session: s.s, Log: s.cfg.Log, Now: now}
	return run.Continue(ctx)
}

// advance moves the calendar forward. It also sleeps briefly, even if days is 0, because a rule with a date skips an
// object that was written at the instant when the run starts.
func (s *sandbox) advance(days int) {
	s.day.Add(int64(days))
	time.Sleep(time.Millisecond)
}

// runRulesAfter advances the calendar and runs the lifecycle rules.
func (s *sandbox) runRulesAfter(days int) {
	s.t.Helper()
	s.advance(days)
	s.check(s.server.runRules(s.server.running, s.now()))
}

// do sends a signed request for a key, or for the bucket if key is empty. Headers are "Name: value".
func (s *sandbox) do(method, key, query, body string, headers ...string) answer {
	s.t.Helper()
	target := "http://" + s.server.Addr().String() + "/" + sandboxBucket + "/" + escaped(key) + "?" + query
	r, err := http.NewRequestWithContext(s.server.running, method, target, strings.NewReader(body))
	s.check(err)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	sum := sha256.Sum256([]byte(body))
	sigv4.Sign(r, s.pair.AccessKey, s.pair.SecretKey, hex.EncodeToString(sum[:]), s.now())
	res, err := s.http.Do(r)
	s.check(err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	s.check(err)
	return answer{res.StatusCode, res.Header, string(text)}
}

// must is do for a request that has to succeed.
func (s *sandbox) must(method, key, query, body string, headers ...string) answer {
	s.t.Helper()
	a := s.do(method, key, query, body, headers...)
	if a.status/100 != 2 {
		s.t.Fatalf("%s %.80q ?%.200s: %d %.500s", method, key, query, a.status, a.body)
	}
	return a
}

// put stores an object and returns its version ID.
func (s *sandbox) put(key, body string, headers ...string) string {
	s.t.Helper()
	return versionOf(s.must("PUT", key, "", body, headers...))
}

func versionOf(a answer) string {
	if id := a.header.Get("X-Amz-Version-Id"); id != "" {
		return id
	}
	return "null"
}

func (s *sandbox) setVersioning(status string) {
	s.t.Helper()
	s.must("PUT", "", "versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

// beginUpload starts a multipart upload and returns its ID.
func (s *sandbox) beginUpload(key string) string {
	s.t.Helper()
	time.Sleep(time.Millisecond) // Uploads are listed in the order of their start times.
	var begun struct {
		ID string `xml:"UploadId"`
	}
	s.check(xml.Unmarshal([]byte(s.must("POST", key, "uploads", "").body), &begun))
	return begun.ID
}

// row is an entry or a common prefix of any listing. Kind is the name of its XML element.
type row struct {
	Kind, Key, ID string
	Latest        bool
}

// listPage is a response to any listing call, with URL-encoded keys decoded.
type listPage struct {
	entries   []row // entries are in document order.
	prefixes  []row
	truncated bool
	next      url.Values // next holds the parameters that request the next page.
}

// nextParameters maps the elements that continue a listing to their request parameters.
var nextParameters = map[string]string{
	"NextMarker": "marker", "NextContinuationToken": "continuation-token", "NextKeyMarker": "key-marker",
	"NextVersionIdMarker": "version-id-marker", "NextUploadIdMarker": "upload-id-marker",
}

func (s *sandbox) listPage(query url.Values) listPage {
	s.t.Helper()
	var doc struct {
		IsTruncated bool
		Elements    []struct {
			XMLName     xml.Name
			Text        string `xml:",chardata"`
			Key, Prefix string
			VersionID   string `xml:"VersionId"`
			UploadID    string `xml:"UploadId"`
			IsLatest    bool
		} `xml:",any"`
	}
	text := "encoding-type=url&" + strings.ReplaceAll(query.Encode(), "+", "%20")
	s.check(xml.Unmarshal([]byte(s.must("GET", "", text, "").body), &doc))
	decode := func(text string) string {
		plain, err := url.QueryUnescape(text)
		s.check(err)
		return plain
	}
	page := listPage{truncated: doc.IsTruncated, next: url.Values{}}
	for _, e := range doc.Elements {
		switch name := e.XMLName.Local; name {
		case "Contents", "Version", "DeleteMarker", "Upload":
			page.entries = append(page.entries, row{name, decode(e.Key), e.VersionID + e.UploadID, e.IsLatest})
		case "CommonPrefixes":
			page.prefixes = append(page.prefixes, row{Kind: name, Key: decode(e.Prefix)})
		case "NextMarker", "NextKeyMarker":
			page.next.Set(nextParameters[name], decode(e.Text))
		case "NextContinuationToken", "NextVersionIdMarker", "NextUploadIdMarker":
			page.next.Set(nextParameters[name], e.Text)
		}
	}
	return page
}

// listAll returns the first page of a listing such as "versions" or "uploads".
func (s *sandbox) listAll(call string) []row {
	s.t.Helper()
	return s.listPage(url.Values{call: {""}}).entries
}
