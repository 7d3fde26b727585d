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
// one. It calls meanwhile with that gateway between the early status and the end of the copy.
func longCopy(d *door, bucket string, meanwhile func(*door)) answer {
	d.t.Helper()
	var ticks atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(ticks.Add(1)) * keepAliveEvery) }
	slow := newDoorWith(d.t, func(cfg *Config) { cfg.Now = now })
	r := slow.request("PUT", "/"+bucket+"/copy", "", "X-Amz-Copy-Source: "+bucket+"/source")
	signed(slow, r)
	r.Body = http.NoBody
	w := flushWatcher{httptest.NewRecorder(), sync.OnceFunc(func() { meanwhile(slow) })}
	slow.s.ServeHTTP(w, r)
	res := w.Result() // The result has the headers as they were when the status was written.
	defer res.Body.Close()
	if !w.Flushed {
		d.t.Fatalf("the copy sent nothing before its result: %d %s", res.StatusCode, w.Body)
	}
	return answer{res.StatusCode, res.Header, w.Body.String()}
}

func TestLongCopyAnnouncesItsVersion(t *testing.T) {
	d := newDoor(t)
	d.versioned("announced")
	d.want(d.do("PUT", "/announced/source", "new"), 200, "")
	old := d.want(d.do("PUT", "/announced/copy", "old"), 200, "").header.Get("X-Amz-Version-Id")
	id := d.want(longCopy(d, "announced", func(*door) {}), 200, "<CopyObjectResult").header.Get("X-Amz-Version-Id")
	if got := d.want(d.do("GET", "/announced/copy", ""), 200, "new").header.Get("X-Amz-Version-Id"); got != id || id == "" {
		t.Errorf("the current version is %q, and the copy announced %q", got, id)
	}
	d.want(d.do("GET", "/announced/copy?versionId="+old, ""), 200, "old")
}

// A copy must not store another version than the one in its headers, or store that one out of order.
func TestLongCopyFailsIfItsVersionIsOvertaken(t *testing.T) {
	for method, status := range map[string]int{"PUT": 200, "DELETE": 404} {
		d, bucket := newDoor(t), "overtaken-"+strings.ToLower(method)
		d.versioned(bucket)
		d.want(d.do("PUT", "/"+bucket+"/source", "copied"), 200, "")
		d.want(longCopy(d, bucket, func(same *door) { same.do(method, "/"+bucket+"/copy", "") }), 200, "<Code>SlowDown</Code>")
		if got := d.want(d.do("GET", "/"+bucket+"/copy", ""), status, ""); got.body == "copied" {
			t.Errorf("the failed copy replaced the result of a %s", method)
		}
	}
}

func TestLongCopyFailsIfVersioningChanges(t *testing.T) {
	d := newDoor(t)
	d.bucket("enabled-meanwhile")
	d.want(d.do("PUT", "/enabled-meanwhile/source", strings.Repeat("x", foci.MaxPayload+1)), 200, "")
	d.want(longCopy(d, "enabled-meanwhile", func(same *door) {
		d.want(same.do("PUT", "/enabled-meanwhile?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200, "")
	}), 200, "<Code>SlowDown</Code>")
	d.want(d.do("GET", "/enabled-meanwhile/copy", ""), 404, "NoSuchKey")
}
