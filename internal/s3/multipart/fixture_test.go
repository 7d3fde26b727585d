package multipart

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/objects"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

var testObject = foci.Name{Bucket: "bucket", Key: "a"}

// fixture is an open upload on an in-memory node. Tests call the handlers directly, so that they can
// interleave the steps of two requests. Package s3 tests the same handlers over HTTP.
type fixture struct {
	t       *testing.T
	session *client.Session
	catalog *catalog.Catalog
	cleaner *upload.Cleaner
	header  http.Header // header is sent with every request.
	query   string      // query names the upload.
}

func newFixture(t *testing.T, header http.Header) *fixture {
	f := &fixture{t: t, header: header, cleaner: upload.NewCleaner(t.Context(), testcluster.Logger())}
	c := testcluster.Start(t, testcluster.Config{
		Dir: "/data", Tables: testcluster.Nodes(1), Change: func(_ int, cfg *node.Config) { cfg.FS = vfs.NewCrashable() },
	})
	t.Cleanup(f.cleaner.Wait)
	f.session = peer.With(client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{}), peer.Options{CustomerSealed: true})
	f.catalog = catalog.New(f.session, time.Now)
	_, err := f.session.RegisterBucket(t.Context(), testObject.Bucket)
	f.check(err)

	h, w := f.request("POST", "uploads", "")
	f.check(h.Create())
	var created s3xml.UploadInitiated
	f.check(xml.Unmarshal(w.Body.Bytes(), &created))
	f.query = "uploadId=" + created.UploadID
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// request returns the handlers and the response of a request for the test object.
func (f *fixture) request(method, query, body string) (Handlers, *httptest.ResponseRecorder) {
	sent := httptest.NewRequestWithContext(f.t.Context(), method, "/bucket/a?"+query, strings.NewReader(body))
	sent.Header = f.header.Clone()
	claim, err := sigv4.Anonymous(sent)
	f.check(err)
	w := httptest.NewRecorder()
	r := request.New(w, sent)
	r.Now, r.Log, r.Origin.Secure = time.Now, testcluster.Logger(), true
	r.Bucket, r.Key, r.Query, r.Claim, r.Client = testObject.Bucket, testObject.Key, sent.URL.Query(), claim, new(account.Client)
	f.check(r.Route(s3op.Object))
	store := upload.Store{Session: f.session}
	checker, state := access.NewChecker(&r, f.catalog, store), sse.NewState(&r, f.catalog)
	for name := range f.header {
		if request.IsEncryptionHeader(name) {
			f.check(state.CheckHeader(name, f.header.Get(name)))
		}
	}
	locks := &objlock.Locks{Req: &r, Catalog: f.catalog}
	return Handlers{
		Req: &r, Session: f.session, Catalog: f.catalog, Budget: limit.NewBudget(), Uploads: store, Cleaner: f.cleaner, Access: &checker, SSE: &state,
		Writer: &objwrite.Writer{Req: &r, Session: f.session, Catalog: f.catalog, Access: &checker, SSE: &state, Locks: locks},
	}, w
}

func (f *fixture) uploadPart(number int, content string) s3xml.Part {
	h, w := f.request("PUT", fmt.Sprint(f.query, "&partNumber=", number), content)
	f.check(h.UploadPart())
	//lint:ignore SA1008 The gateway sends the spelling of AWS, which is not canonical.
	return s3xml.Part{PartNumber: number, ETag: w.Header()["ETag"][0]}
}

func (f *fixture) complete(p s3xml.Part) {
	const body = "<CompleteMultipartUpload><Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>"
	h, _ := f.request("POST", f.query, fmt.Sprintf(body, p.PartNumber, p.ETag))
	f.check(h.Complete())
}

// wantContent fails the test unless GetObject returns the given content.
func (f *fixture) wantContent(want string) {
	f.t.Helper()
	h, w := f.request("GET", "", "")
	f.check(objects.Reads{
		Req: h.Req, Session: f.session, Catalog: f.catalog, Budget: h.Budget, Access: h.Access, SSE: h.SSE, Locks: h.Writer.Locks,
		Finder: &lookup.Finder{Req: h.Req, Session: f.session, Catalog: f.catalog, Access: h.Access},
	}.Get())
	if got := w.Body.String(); got != want {
		f.t.Errorf("the object holds %q, want %q", got, want)
	}
}
