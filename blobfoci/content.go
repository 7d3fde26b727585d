package blobfoci

import (
	"context"
	"crypto/md5"
	"encoding/json"
	"hash"
	"io"
	"time"

	"gocloud.dev/blob/driver"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// attributes are the metadata of a blob's object.
type attributes struct {
	ContentType        string            `json:"content_type"`
	CacheControl       string            `json:"cache_control,omitempty"`
	ContentDisposition string            `json:"content_disposition,omitempty"`
	ContentEncoding    string            `json:"content_encoding,omitempty"`
	ContentLanguage    string            `json:"content_language,omitempty"`
	Metadata           map[string]string `json:"metadata,omitempty"`
	MD5                []byte            `json:"md5,omitempty"`
	Size               *int64            `json:"size,omitempty"` // Size is the length of the content that MD5 covers.
}

const unknownType = "application/octet-stream"

// attributesOf decodes an object's metadata. If the metadata is not in this format, the result has
// only the default content type.
func attributesOf(meta []byte) attributes {
	var a attributes
	if json.Unmarshal(meta, &a) != nil {
		a = attributes{}
	}
	if a.ContentType == "" {
		a.ContentType = unknownType
	}
	return a
}

// digest computes the MD5 and the size of the bytes that are written to it.
type digest struct {
	hash.Hash
	size int64
}

func newDigest() *digest { return &digest{Hash: md5.New()} }

func (d *digest) Write(p []byte) (int, error) {
	d.size += int64(len(p))
	return d.Hash.Write(p)
}

// encode encodes the attributes with the MD5 of the content.
func (a *attributes) encode(sum *digest) ([]byte, error) {
	a.MD5, a.Size = sum.Sum(nil), &sum.size
	return json.Marshal(a)
}

// md5 returns the MD5 of the content, or nil if the object was appended to after the MD5 was
// stored.
func (a *attributes) md5(info *client.Info) []byte {
	if info.Appends > 0 || a.Size != nil && *a.Size != info.Size {
		return nil
	}
	return a.MD5
}

func modified(info *client.Info) time.Time { return time.Unix(0, info.Written.Time) }

// NewRangeReader implements driver.Bucket.
func (b *store) NewRangeReader(ctx context.Context, key string, offset, length int64, opts *driver.ReaderOptions) (driver.Reader, error) {
	o := client.GetOptions{Offset: offset, Length: length}
	if length == 0 {
		o.Length = 1 // Get treats length 0 as the whole object.
	}
	r, err := b.s.Get(ctx, b.name(key), o)
	if err != nil {
		return nil, err
	}
	if err := before(opts.BeforeRead); err != nil {
		_ = r.Close() // never fails
		return nil, err
	}
	a := attributesOf(r.Meta)
	return &reader{r, length == 0, driver.ReaderAttributes{ContentType: a.ContentType, ModTime: modified(&r.Info), Size: r.Size}}, nil
}

// reader reads a blob.
type reader struct {
	*client.Reader
	empty      bool // empty reports that the caller requested only the attributes and no content.
	attributes driver.ReaderAttributes
}

// Read implements driver.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if r.empty {
		return 0, io.EOF
	}
	return r.Reader.Read(p)
}

// Attributes implements driver.Reader.
func (r *reader) Attributes() *driver.ReaderAttributes { return &r.attributes }

// As stores the reader in i if i is a **client.Reader.
func (r *reader) As(i any) bool { return as(r.Reader, i) }

// Download implements driver.Downloader.
func (r *reader) Download(w io.Writer) error {
	_, err := r.WriteTo(w)
	return err
}

// NewTypedWriter implements driver.Bucket.
func (b *store) NewTypedWriter(ctx context.Context, key, contentType string, opts *driver.WriterOptions) (driver.Writer, error) {
	name := b.name(key)
	if err := name.Validate(); err != nil {
		return nil, err
	}
	if err := before(opts.BeforeWrite); err != nil {
		return nil, err
	}
	return &writer{
		ctx: ctx, s: b.s, name: name, sum: newDigest(), ifAbsent: opts.IfNotExist,
		a: attributes{
			ContentType: contentType, CacheControl: opts.CacheControl, ContentDisposition: opts.ContentDisposition,
			ContentEncoding: opts.ContentEncoding, ContentLanguage: opts.ContentLanguage, Metadata: opts.Metadata,
		},
	}, nil
}

// writer writes a blob. The first Write starts a put, which reads from a pipe.
type writer struct {
	ctx  context.Context
	s    *client.Session
	name foci.Name
	a    attributes
	sum  *digest

	ifAbsent bool // ifAbsent makes the put fail if the blob exists.

	feed *io.PipeWriter // nil: nothing was written
	put  chan error     // put receives the result of the put.
	done bool           // done reports whether Upload was called.
}

// Upload implements driver.Uploader.
func (w *writer) Upload(r io.Reader) error {
	w.done = true
	_, err := w.s.Put(w.ctx, w.name, io.TeeReader(r, w.sum), -1, client.PutOptions{Meta: w.meta, IfAbsent: w.ifAbsent})
	return err
}

// meta encodes the metadata after the put has read the content.
func (w *writer) meta() ([]byte, error) { return w.a.encode(w.sum) }

// Write implements driver.Writer.
func (w *writer) Write(p []byte) (int, error) {
	if w.feed == nil {
		var content *io.PipeReader
		content, w.feed = io.Pipe()
		w.put = make(chan error, 1)
		go func() {
			stop := context.AfterFunc(w.ctx, func() { _ = content.CloseWithError(w.ctx.Err()) })
			err := w.Upload(content)
			stop()
			_ = content.CloseWithError(err) // Later writes fail.
			w.put <- err
		}()
	}
	return w.feed.Write(p)
}

// Close implements driver.Writer.
func (w *writer) Close() error {
	if err := w.ctx.Err(); err != nil {
		if w.feed != nil {
			_ = w.feed.CloseWithError(err)
			<-w.put
		}
		return err
	}
	switch {
	case w.feed != nil:
		_ = w.feed.Close()
		return <-w.put
	case w.done:
		return nil
	default:
		return w.Upload(eof{})
	}
}

// eof is a reader that has no content.
type eof struct{}

func (eof) Read([]byte) (int, error) { return 0, io.EOF }
