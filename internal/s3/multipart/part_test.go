package multipart

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// interruptedBody calls a function before it returns its first byte.
type interruptedBody struct {
	io.ReadCloser
	before func()
}

func (b interruptedBody) Read(p []byte) (int, error) {
	b.before()
	return b.ReadCloser.Read(p)
}

// The upload ends, and its parts are discarded, while the body of another part is arriving.
func TestPartArrivesAfterTheUploadHasEnded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, isCompleted := range []bool{false, true} {
			f := newFixture(t, http.Header{})
			first := f.uploadPart(1, "joined")
			h, _ := f.request("PUT", f.query+"&partNumber=1", "late")
			h.Req.HTTP.Body = interruptedBody{h.Req.HTTP.Body, sync.OnceFunc(func() {
				if isCompleted {
					f.complete(first)
				} else {
					f.check(f.abort())
				}
				f.cleaner.Wait()
			})}
			if err := h.UploadPart(); !errors.Is(err, s3err.NoSuchUpload) {
				t.Errorf("completed %t: the late part returns %v, want NoSuchUpload", isCompleted, err)
			}
			f.cleaner.Wait()
			for item, err := range f.session.List(t.Context(), upload.Reserved, client.ListOptions{Prefix: "part/"}) {
				f.check(err)
				t.Errorf("completed %t: the record %s remains", isCompleted, foci.Clip(item.Key))
			}
			if isCompleted {
				f.wantContent("joined")
			}
		}
	})
}
