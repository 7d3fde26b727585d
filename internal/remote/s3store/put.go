package s3store

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
)

const (
	// DefaultPartSize is the size up to which an object is uploaded with one request, in bytes.
	DefaultPartSize = 16 << 20
	minPartSize     = 5 << 20
	maxPartSize     = 5 << 30
	maxParts        = 10_000
	parallelParts   = 4
	abortTimeout    = 5 * time.Second
)

// PutOptions describes an upload.
type PutOptions struct {
	// PutObjectOptions supplies the headers, such as metadata, tags, retention and encryption. Its PartSize replaces
	// [DefaultPartSize]. Its other fields that control the transfer, and its checksums, must be zero.
	minio.PutObjectOptions
	IfAbsent bool   // IfAbsent requires that the key has no current object.
	IfMatch  string // IfMatch requires that the current object has this ETag.
}

// withCondition adds the condition of the upload to the options of the request that creates the object.
func (o *PutOptions) withCondition(to minio.PutObjectOptions) minio.PutObjectOptions {
	if o.IfAbsent {
		to.SetMatchETagExcept("*")
	}
	if o.IfMatch != "" {
		to.SetMatchETag(o.IfMatch)
	}
	return to
}

// Put uploads an object of the given size, or of an unknown size if size is -1. The object appears only if r
// returns io.EOF after exactly size bytes, so a reader can verify the content and fail at its end.
//
// Put reads r once, and holds each part in memory so that it can be resent. The store verifies the MD5 and the SHA-256
// of every part. Put waits while the buffers of the Store exceed [Options.Memory]. An object of more than 10,000 parts
// gets larger parts, and a part that exceeds the memory limit is uploaded alone. An upload of unknown size is limited
// to 10,000 parts.
func (s *Store) Put(ctx context.Context, bucket, key string, r io.Reader, size int64, o PutOptions) (info minio.UploadInfo, err error) {
	u := &upload{Store: s, bucket: bucket, key: key, options: o, source: r, remaining: size, partSize: DefaultPartSize}
	if o.PartSize != 0 {
		u.partSize = int64(o.PartSize)
	}
	if size < -1 || u.partSize < minPartSize || u.partSize > maxPartSize || o.Checksum.IsSet() || o.AutoChecksum.IsSet() || o.DisableMultipart || o.NumThreads != 0 {
		return info, localError{foci.Errorf(foci.Invalid, "put %s: the size, the part size or a transfer option is not supported", foci.Clip(key))}
	}
	u.partSize = max(u.partSize, (size+maxParts-1)/maxParts)
	first, err := u.next(ctx)
	if err == nil && first.last {
		info, err = u.single(ctx, first)
	} else if err == nil {
		info, err = u.multipart(ctx, first)
	}
	if err == nil && info.ETag == "" {
		err = errors.New("the response has no ETag, so the object may not be stored")
	}
	return info, s.Explain(err, "put", bucket, key)
}

// upload is one call of Put.
type upload struct {
	*Store
	bucket, key string
	options     PutOptions
	partSize    int64

	source    io.Reader
	remaining int64  // remaining is the number of bytes that the source must still supply, or -1.
	ahead     []byte // ahead holds the byte that was read to see whether the source has ended.
}

// part is a buffer that counts against the memory limit until it is released.
type part struct {
	data    []byte
	last    bool
	release func()
}

// next reads the next part from the source.
func (u *upload) next(ctx context.Context) (*part, error) {
	size := u.partSize
	if u.remaining >= 0 {
		size = min(size, u.remaining)
	}
	charge := min(size, u.maxMemory)
	if err := u.memory.Acquire(ctx, charge); err != nil {
		return nil, err
	}
	p := &part{release: func() { u.memory.Release(charge) }}
	if err := u.fill(p, size); err != nil {
		p.release()
		return nil, localError{err}
	}
	return p, nil
}

// fill reads up to size bytes into p, and one more byte to find the end of the source.
func (u *upload) fill(p *part, size int64) (err error) {
	buf := make([]byte, size+1)
	n := copy(buf, u.ahead)
	for n < len(buf) && err == nil { // With io.ReadFull, the end of the source would look like the source's own io.ErrUnexpectedEOF.
		var read int
		read, err = u.source.Read(buf[n:])
		n += read
	}
	if err != nil && err != io.EOF {
		return err
	}
	p.last = n < len(buf)
	p.data = buf[:min(n, len(buf)-1)]
	u.ahead = bytes.Clone(buf[len(p.data):n])
	if u.remaining < 0 {
		return nil
	}
	if u.remaining -= int64(len(p.data)); p.last != (u.remaining == 0) {
		return foci.Errorf(foci.Invalid, "put %s: the content does not have the announced size", foci.Clip(u.key))
	}
	return nil
}

// digests returns the values of the headers Content-MD5 and X-Amz-Content-Sha256.
func (p *part) digests() (md5Base64, sha256Hex string) {
	m, s := md5.Sum(p.data), sha256.Sum256(p.data)
	return base64.StdEncoding.EncodeToString(m[:]), hex.EncodeToString(s[:])
}

func (u *upload) single(ctx context.Context, p *part) (minio.UploadInfo, error) {
	defer p.release()
	o := u.options.withCondition(u.options.PutObjectOptions)
	o.DisableContentSha256 = true // The digest is in a header, so the body needs no chunk signatures.
	md5Base64, sha256Hex := p.digests()
	return withAnySignature(ctx, u, func(ctx context.Context) (minio.UploadInfo, error) {
		return u.Core().PutObject(ctx, u.bucket, u.key, bytes.NewReader(p.data), int64(len(p.data)), md5Base64, sha256Hex, o)
	})
}

func (u *upload) multipart(ctx context.Context, first *part) (info minio.UploadInfo, err error) {
	id, err := withAnySignature(ctx, u, func(ctx context.Context) (string, error) {
		return u.Core().NewMultipartUpload(ctx, u.bucket, u.key, u.options.PutObjectOptions)
	})
	if err != nil {
		first.release()
		return info, err
	}
	var customerKey encrypt.ServerSide // Only SSE-C needs its encryption headers repeated in the later requests.
	if e := u.options.ServerSideEncryption; e != nil && e.Type() == encrypt.SSEC {
		customerKey = e
	}
	parts, size, err := u.sendParts(ctx, id, first, customerKey)
	if err == nil {
		info, err = u.Core().CompleteMultipartUpload(ctx, u.bucket, u.key, id, parts, u.options.withCondition(minio.PutObjectOptions{ServerSideEncryption: customerKey}))
		info.Size = size
	}
	if err != nil {
		u.abort(ctx, u.bucket, u.key, id)
	}
	return info, err
}

// abort ends a multipart upload, even if ctx is canceled.
func (s *Store) abort(ctx context.Context, bucket, key, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	_ = s.Core().AbortMultipartUpload(ctx, bucket, key, id) // If the store is down, its lifecycle rules must remove the parts.
}

// sendParts uploads p and all later parts, and returns their list and their total size.
func (u *upload) sendParts(ctx context.Context, id string, p *part, customerKey encrypt.ServerSide) (parts []minio.CompletePart, size int64, err error) {
	sending, ctx := errgroup.WithContext(ctx)
	sending.SetLimit(parallelParts)
	var sent []*minio.CompletePart
	for err == nil {
		current, done := p, &minio.CompletePart{PartNumber: len(sent) + 1}
		sent, size = append(sent, done), size+int64(len(p.data))
		sending.Go(func() error {
			defer current.release()
			o := minio.PutObjectPartOptions{SSE: customerKey, DisableContentSha256: true}
			o.Md5Base64, o.Sha256Hex = current.digests()
			stored, err := u.Core().PutObjectPart(ctx, u.bucket, u.key, id, done.PartNumber, bytes.NewReader(current.data), int64(len(current.data)), o)
			done.ETag = stored.ETag
			return err
		})
		if p.last {
			break
		}
		if len(sent) == maxParts {
			err = minio.ErrorResponse{StatusCode: http.StatusBadRequest, Code: "EntityTooLarge", Message: "the content needs more than 10,000 parts"}
		} else {
			p, err = u.next(ctx)
		}
	}
	if failed := sending.Wait(); failed != nil {
		return nil, 0, failed
	}
	for _, done := range sent {
		parts = append(parts, *done)
	}
	return parts, size, err
}
