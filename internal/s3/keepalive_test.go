package s3

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// flushWatcher is a response that calls flushed when the gateway first flushes it.
type flushWatcher struct {
	*httptest.ResponseRecorder
	flushed func()
}

func (w flushWatcher) Flush() {
	w.ResponseRecorder.Flush()
	w.flushed()
}

// longCopy copies the object "source" to "copy" on a gateway whose clock makes every copy a long
// one. It calls meanwhile between the early status and the end of the copy.
func longCopy(d *door, bucket string, meanwhile func()) answer {
	d.t.Helper()
	var ticks atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(ticks.Add(1)) * request.KeepAliveEvery) }
	slow := d.another(func(cfg *Config) { cfg.Now = now })
	r := slow.request("PUT", "/"+bucket+"/copy", "", "X-Amz-Copy-Source: "+bucket+"/source")
	signed(slow, r)
	r.Body = http.NoBody
	w := flushWatcher{httptest.NewRecorder(), sync.OnceFunc(meanwhile)}
	slow.s.ServeHTTP(w, r)
	res := w.Result() // The result has the headers as they were when the status was written.
	defer res.Body.Close()
	if !w.Flushed {
		d.t.Fatalf("the copy sent nothing before its result: %d %s", res.StatusCode, w.Body)
	}
	return answer{res.StatusCode, res.Header, w.Body.String()}
}

// The store assigns the version ID when the copy ends, so the early headers must not have one.
func TestLongCopyAnnouncesNoVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("announced")
		d.want(d.do("PUT", "/announced/source", "new"), 200, "")
		var overtaken string
		copied := longCopy(d, "announced", func() {
			overtaken = versionOf(d.want(d.do("PUT", "/announced/copy", "meanwhile"), 200, ""))
		})
		if id := d.want(copied, 200, "<CopyObjectResult").header.Get("X-Amz-Version-Id"); id != "" {
			t.Errorf("the copy announced version %q", id)
		}
		d.want(d.do("GET", "/announced/copy", ""), 200, "new")
		d.want(d.do("GET", "/announced/copy?versionId="+overtaken, ""), 200, "meanwhile")
	})
}

func TestLongCopyKeepsVersionsIfVersioningIsEnabled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("enabled-meanwhile")
		content := strings.Repeat("x", foci.MaxPayload+1)
		d.want(d.do("PUT", "/enabled-meanwhile/source", content), 200, "")
		d.want(d.do("PUT", "/enabled-meanwhile/copy", "old"), 200, "")
		d.want(longCopy(d, "enabled-meanwhile", func() { d.versioning("enabled-meanwhile", "Enabled") }), 200, "<CopyObjectResult")
		d.want(d.do("GET", "/enabled-meanwhile/copy", ""), 200, content)
		d.want(d.do("GET", "/enabled-meanwhile/copy?versionId=null", ""), 200, "old")
	})
}
