package integration

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing/iotest"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

const partSize = 5 << 20

func inParts() s3store.PutOptions {
	return s3store.PutOptions{PutObjectOptions: minio.PutObjectOptions{PartSize: partSize}}
}

// countedReader counts the bytes that an upload has taken.
type countedReader struct {
	io.Reader
	n atomic.Int64
}

func (c *countedReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.n.Add(int64(n))
	return n, err
}

// The upload has an unknown size and memory for one part, and meets a fault in a part and in the completion.
func multipart(r *storeRig) {
	content := random(partSize + 1000)
	source := &countedReader{Reader: bytes.NewReader(content)}
	r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.PutPart}, Times: 1}, s3fault.Throttle)
	r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.PutPart}, Times: 1}, s3fault.Before(func(*s3fault.Request) {
		if n := source.n.Load(); n > partSize+1 {
			r.t.Errorf("the upload holds %d bytes", n)
		}
	}))
	r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Complete}, Times: 1}, s3fault.ErrorIn200)
	o := inParts()
	o.ContentType, o.UserMetadata = "text/odd", map[string]string{"Color": "red"}
	put, err := r.with(s3store.Options{Memory: partSize}).Put(r.t.Context(), r.bucket, "large", source, -1, o)
	check(r.t, err)
	r.wantContent("large", content)
	info, err := r.Stat(r.t.Context(), r.bucket, "large", minio.StatObjectOptions{})
	if err != nil || info.ETag != put.ETag || !strings.HasSuffix(put.ETag, "-2") || put.Size != info.Size || info.ContentType != "text/odd" || info.UserMetadata["Color"] != "red" {
		r.t.Errorf("the put returned %+v, and the object is %+v, %v", put, info, err)
	}
}

func conditions(r *storeRig) {
	first, err := r.tryPut("key", []byte("first"), s3store.PutOptions{IfAbsent: true})
	check(r.t, err)
	wantClass(r.t, s3store.PreconditionFailed, "", failed(r.tryPut("key", nil, s3store.PutOptions{IfAbsent: true})))
	_, err = r.tryPut("key", []byte("second"), s3store.PutOptions{IfMatch: first.ETag})
	check(r.t, err)
	stale := inParts()
	stale.IfMatch = first.ETag
	wantClass(r.t, s3store.PreconditionFailed, "", failed(r.tryPut("key", random(partSize+1), stale)))
	r.wantContent("key", []byte("second"))
}

// A source that fails, even after its last byte, or that has another size creates no object.
func badSources(r *storeRig) {
	put := func(source io.Reader, size int64) error {
		return failed(r.Put(r.t.Context(), r.bucket, "key", source, size, inParts()))
	}
	failing := func(n int, err error) io.Reader {
		return io.MultiReader(bytes.NewReader(random(n)), iotest.ErrReader(err))
	}
	wantClass(r.t, s3store.Local, "announced size", put(strings.NewReader("abc"), 4))
	wantClass(r.t, s3store.Local, "announced size", put(strings.NewReader("abc"), 2))
	wantClass(r.t, s3store.Local, "unexpected EOF", put(failing(3, io.ErrUnexpectedEOF), -1))
	wantClass(r.t, s3store.Local, "wrong checksum", put(failing(3, errors.New("wrong checksum")), 3))
	wantClass(r.t, s3store.Local, "wrong checksum", put(failing(partSize+9, errors.New("wrong checksum")), partSize+9))
	if r.wantKeys(s3store.ListOptions{}); r.proxy.Count(s3fault.Abort) != 1 {
		r.t.Errorf("%d uploads were aborted, want 1", r.proxy.Count(s3fault.Abort))
	}
}
