package multipart

import (
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/ssec"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// A slow completion must not replace an object that was written after another request completed the upload.
func TestLateCompletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, http.Header{})
		part := f.uploadPart(1, "joined")
		late, _ := f.request("POST", f.query, "")
		u, err := late.upload()
		f.check(err)
		parts, err := late.choose(u, []s3xml.Part{part})
		f.check(err)
		a, err := joined(u, parts)
		f.check(err)

		f.complete(part)
		_, err = f.session.Put(t.Context(), testObject, strings.NewReader("newer"), 5, client.PutOptions{})
		f.check(err)
		if _, err := late.join(u, parts, a, nil); !errors.Is(err, s3err.NoSuchUpload) {
			t.Errorf("the late completion returns %v, want NoSuchUpload", err)
		}
		f.wantContent("newer")
	})
}

// A completion finds the upload open, but a concurrent completion then removes the parts. Both succeed.
func TestPartsAreGoneDuringCompletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, http.Header{})
		part := f.uploadPart(1, "joined")
		late, w := f.request("POST", f.query, "")
		u, err := late.upload()
		f.check(err)
		f.check(late.completeOnce(u, objectSum{}, func() (*completion, error) {
			f.complete(part)
			f.cleaner.Wait()
			a, err := late.assemble(u, []s3xml.Part{part}, nil, objectSum{})
			if !errors.Is(err, s3err.InvalidPart) {
				t.Errorf("a completion without parts returns %v, want InvalidPart", err)
			}
			return a, err
		}))
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "<ETag>") {
			t.Errorf("the late completion responds with %d %s", w.Code, w.Body)
		}
		f.wantContent("joined")
	})
}

// The layout of many parts with different sizes does not fit into the metadata.
func TestCustomerUploadWithIrregularParts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key := []byte(strings.Repeat("k", 32))
		sum := md5.Sum(key)
		f := newFixture(t, http.Header{
			ssec.Prefix + "Algorithm": {s3xml.AES256},
			ssec.Prefix + "Key":       {base64.StdEncoding.EncodeToString(key)},
			ssec.Prefix + "Key-Md5":   {base64.StdEncoding.EncodeToString(sum[:])},
		})
		content := ""
		for i := range maxInlineLayout/3 + 1 {
			part := rand.Text()[:1+i%2]
			content = part + content // The part numbers descend.
			f.uploadPart(foci.MaxParts-2*i, part)
		}
		h, _ := f.request("POST", f.query, "")
		h.SSE.Customer = nil // A completion does not need the key.
		u, err := h.resumeUpload()
		f.check(err)
		var parts []*upload.Part
		for p, err := range h.Uploads.PartsOf(t.Context(), u, 0) {
			f.check(err)
			parts = append(parts, p)
		}
		a, err := joined(u, parts)
		f.check(err)
		_, err = h.join(u, parts, a, nil) // Calling join directly avoids the minimum part size.
		if f.check(err); a.Customer.Trailer == 0 {
			t.Error("the layout is not stored after the content")
		}
		f.wantContent(content)
		f.header.Set("Range", "bytes=100-")
		f.wantContent(content[100:])
	})
}
