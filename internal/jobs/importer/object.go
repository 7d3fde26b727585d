package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/remote/s3store"
)

const sseHeader = "X-Amz-Server-Side-Encryption"

// object is one object or version at the source.
type object struct {
	source      *source
	bucket, key string
	version     string // version is empty in an unversioned bucket.
	*entry
}

func (o *object) query() url.Values {
	if o.version == "" {
		return url.Values{}
	}
	return url.Values{"versionId": {o.version}}
}

// part returns a subresource of the object, such as its tags, or nil if the object lacks that subresource.
func (o *object) part(ctx context.Context, subresource, root string) ([]byte, error) {
	q := o.query()
	q.Set(subresource, "")
	text, err := o.source.document(ctx, o.bucket, o.key, q, root)
	switch {
	case isAbsent(err):
		return nil, nil
	case s3store.Classify(err) == s3store.NotFound:
		return nil, errChanged
	}
	return text, err
}

// request reads the object or its headers. It fails with errChanged if the object differs from its listing.
func (o *object) request(ctx context.Context, method string, q url.Values, h http.Header) (*http.Response, error) {
	res, err := o.source.send(ctx, method, o.bucket, o.key, q, h)
	switch code := s3store.Code(err); {
	case s3store.Classify(err) == s3store.NotFound, code == "InvalidRange":
		return nil, errChanged
	case code == archived:
		return nil, fmt.Errorf("the object is archived; restore it at the source, and run the command again: %w", err)
	case code == "InvalidRequest" && strings.Contains(err.Error(), "Encryption"):
		return nil, errors.New("the object is encrypted with a customer's key (SSE-C); copy it with a client that has the key")
	case err != nil:
		return nil, err
	}
	if etag := strings.Trim(res.Header.Get("ETag"), `"`); etag != o.etag && etag != "" && o.etag != "" && !q.Has("partNumber") {
		_ = res.Body.Close() // The response is discarded.
		return nil, errChanged
	}
	return res, nil
}

// head returns the headers of the object, or of one part if part is not zero.
func (o *object) head(ctx context.Context, part int) (http.Header, error) {
	q := o.query()
	if part > 0 {
		q.Set("partNumber", strconv.Itoa(part))
	}
	res, err := o.request(ctx, http.MethodHead, q, nil)
	if err != nil {
		return nil, err
	}
	return res.Header, res.Body.Close()
}

// partSizes finds the sizes of the object's parts. Unless exact is set, it requests only the size of the first
// part, and assumes that the parts are equal if that is possible.
func (o *object) partSizes(ctx context.Context, exact bool) (partSizes, error) {
	count, _ := parseETag(o.etag)
	if count == 0 {
		return partSizes{}, nil
	}
	var sizes []int64
	for rest := o.size; len(sizes) < count; {
		h, err := o.head(ctx, len(sizes)+1)
		if class := s3store.Classify(err); isOutage(err) || class == s3store.Local {
			return partSizes{}, err
		}
		size, err := strconv.ParseInt(h.Get("Content-Length"), 10, 64)
		if err != nil || size < 0 || size > rest || len(sizes) == count-1 && size != rest || h.Get("X-Amz-Mp-Parts-Count") != strconv.Itoa(count) {
			return guessParts(o.size, count), nil
		}
		if equal := equalParts(o.size, size, count); len(sizes) == 0 && count > 2 && !exact && equal != nil {
			return partSizes{equal, assumed}, nil
		}
		sizes, rest = append(sizes, size), rest-size
	}
	return partSizes{sizes, reported}, nil
}

// maxResumes limits how often a download is resumed without progress.
const maxResumes = 4

// download reads the content of an object. If the connection breaks, it continues at the same offset.
type download struct {
	ctx     context.Context
	object  *object
	header  http.Header
	body    io.ReadCloser
	observe func([]byte) // observe receives each byte of the content once.
	offset  int64
	resumes int
	err     error // err is the error that ended the download early.
}

// unsettledFor returns for how long after a response the object can still be replaced without a change in the listing.
// That happens if the source lists whole seconds, and a write in the same second changes only the metadata.
func (o *object) unsettledFor(response http.Header) time.Duration {
	if o.id != nullID || o.time%int64(time.Second) != 0 {
		return 0
	}
	now, err := http.ParseTime(response.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(clockMargin, time.Unix(0, o.time).Add(clockMargin).Sub(now))
}

func (o *object) download(ctx context.Context) (*download, error) {
	get := func() (*http.Response, error) {
		return o.request(ctx, http.MethodGet, o.query(), http.Header{"X-Amz-Checksum-Mode": {"ENABLED"}})
	}
	res, err := get()
	if err != nil {
		return nil, err
	}
	if wait := o.unsettledFor(res.Header); wait > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
		// If the content has changed, the first response is good enough, because the next listing shows the change.
		if settled, err := get(); !errors.Is(err, errChanged) {
			_ = res.Body.Close() // The response is discarded.
			if res = settled; err != nil {
				return nil, err
			}
		}
	}
	if res.ContentLength >= 0 && res.ContentLength != o.size {
		_ = res.Body.Close() // The response is discarded.
		return nil, errChanged
	}
	return &download{ctx: ctx, object: o, header: res.Header, body: res.Body}, nil
}

// Read implements io.Reader. It returns io.EOF only after the listed number of bytes.
func (d *download) Read(p []byte) (int, error) {
	for d.err == nil {
		n, err := d.body.Read(p)
		if d.offset += int64(n); d.offset > d.object.size {
			d.err = errChanged
			break
		}
		if n > 0 || err == nil { // After an error, the body's next Read fails too.
			d.observe(p[:n])
			d.resumes = 0
			return n, nil
		}
		if d.offset == d.object.size {
			return 0, io.EOF
		}
		d.err = d.resume(err)
	}
	return 0, d.err
}

func (d *download) resume(cause error) error {
	if d.resumes++; d.resumes > maxResumes || d.ctx.Err() != nil {
		return fmt.Errorf("the download broke off after %d of %d bytes: %w", d.offset, d.object.size, cause)
	}
	_ = d.body.Close() // The body has failed.
	from := strconv.FormatInt(d.offset, 10)
	res, err := d.object.request(d.ctx, http.MethodGet, d.object.query(), http.Header{"Range": {"bytes=" + from + "-"}})
	if err != nil {
		return err
	}
	if d.body = res.Body; d.offset > 0 && !strings.HasPrefix(res.Header.Get("Content-Range"), "bytes "+from+"-") {
		return fmt.Errorf("the download broke off after %d bytes, and the source cannot resume it: %w", d.offset, cause)
	}
	return nil
}

func (d *download) close() { _ = d.body.Close() } // Nothing is lost if closing a download fails.
