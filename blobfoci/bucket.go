package blobfoci

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"gocloud.dev/blob"
	"gocloud.dev/blob/driver"
	"gocloud.dev/gcerrors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// OpenBucket returns a blob.Bucket that accesses the named Foci bucket through session s. It sends no
// request. The session's client must stay open until the bucket is closed.
func OpenBucket(s *client.Session, bucket string) *blob.Bucket {
	return blob.NewBucket(&store{s: s, bucket: bucket})
}

// store implements driver.Bucket for one Foci bucket.
type store struct {
	s      *client.Session
	bucket string
	close  func() error // close closes a client that the driver dialed itself. It may be nil.
}

var _ driver.Bucket = (*store)(nil)

var (
	escaper   = strings.NewReplacer("\x00", "\x01\x01", "\x01", "\x01\x02")
	unescaper = strings.NewReplacer("\x01\x01", "\x00", "\x01\x02", "\x01")
)

func (b *store) name(key string) foci.Name {
	return foci.Name{Bucket: b.bucket, Key: escaper.Replace(key)}
}

// errUnsupported is returned for operations that Foci does not support.
var errUnsupported = errors.New("not supported by Foci")

// codes maps Foci error kinds to gocloud.dev error codes. All other kinds map to gcerrors.Unknown.
var codes = map[foci.Kind]gcerrors.ErrorCode{
	foci.Internal: gcerrors.Internal, foci.Corrupt: gcerrors.Internal, foci.Protocol: gcerrors.Internal,
	foci.Invalid: gcerrors.InvalidArgument, foci.TooLarge: gcerrors.InvalidArgument,
	foci.NotFound: gcerrors.NotFound, foci.Gone: gcerrors.NotFound,
	foci.Busy: gcerrors.ResourceExhausted, foci.ReadOnly: gcerrors.ResourceExhausted,
	foci.Canceled: gcerrors.Canceled, foci.Denied: gcerrors.PermissionDenied, foci.Conflict: gcerrors.FailedPrecondition,
	foci.PreconditionFailed: gcerrors.FailedPrecondition,
}

// ErrorCode implements driver.Bucket.
func (b *store) ErrorCode(err error) gcerrors.ErrorCode {
	var e *foci.Error
	switch code, known := codes[foci.KindOf(err)]; {
	case errors.Is(err, errUnsupported):
		return gcerrors.Unimplemented
	case errors.Is(err, context.DeadlineExceeded):
		return gcerrors.DeadlineExceeded
	case !errors.As(err, &e) || !known:
		return gcerrors.Unknown
	default:
		return code
	}
}

// As stores the session in i if i is a **client.Session.
func (b *store) As(i any) bool { return as(b.s, i) }

// ErrorAs stores the error in i if i is a **foci.Error.
func (b *store) ErrorAs(err error, i any) bool {
	e, ok := i.(**foci.Error)
	return ok && errors.As(err, e)
}

// as sets i to v if i is a *T.
func as[T any](v T, i any) bool {
	p, ok := i.(*T)
	if ok {
		*p = v
	}
	return ok
}

// before runs a Before callback of gocloud.dev. The driver exposes no driver-specific types to the
// callback.
func before(f func(func(any) bool) error) error {
	if f == nil {
		return nil
	}
	return f(func(any) bool { return false })
}

// Attributes implements driver.Bucket.
func (b *store) Attributes(ctx context.Context, key string) (*driver.Attributes, error) {
	info, err := b.s.Stat(ctx, b.name(key))
	if err != nil {
		return nil, err
	}
	a := attributesOf(info.Meta)
	return &driver.Attributes{
		CacheControl: a.CacheControl, ContentDisposition: a.ContentDisposition, ContentEncoding: a.ContentEncoding,
		ContentLanguage: a.ContentLanguage, ContentType: a.ContentType, Metadata: a.Metadata,
		ModTime: modified(&info), Size: info.Size, MD5: a.md5(&info), ETag: `"` + info.Written.String() + `"`,
		AsFunc: func(i any) bool { return as(info, i) },
	}, nil
}

// ListPaged implements driver.Bucket.
func (b *store) ListPaged(ctx context.Context, opts *driver.ListOptions) (*driver.ListPage, error) {
	if strings.ContainsAny(opts.Delimiter, "\x01\x02") { // The delimiter would match inside an escape sequence.
		return nil, fmt.Errorf("a delimiter that contains U+0001 or U+0002 is %w", errUnsupported)
	}
	if err := before(opts.BeforeList); err != nil {
		return nil, err
	}
	page, err := b.s.ListPage(ctx, b.bucket, client.ListOptions{
		Prefix: escaper.Replace(opts.Prefix), Delimiter: escaper.Replace(opts.Delimiter), After: string(opts.PageToken), Limit: opts.PageSize,
	})
	if err != nil {
		return nil, err
	}
	list := &driver.ListPage{NextPageToken: []byte(page.Next)}
	for _, it := range page.Items {
		o := &driver.ListObject{Key: unescaper.Replace(it.Key), IsDir: it.Prefix, AsFunc: func(i any) bool { return as(it, i) }}
		if !it.Prefix {
			o.ModTime, o.Size = it.Modified, it.Size
		}
		list.Objects = append(list.Objects, o)
	}
	return list, nil
}

// Copy implements driver.Bucket. The copy shares the chunks of a large blob. A blob that was appended
// to is read first, so that the copy gets a correct MD5. The copy of an encrypted blob is encrypted.
func (b *store) Copy(ctx context.Context, dstKey, srcKey string, opts *driver.CopyOptions) error {
	source, err := b.s.Open(ctx, b.name(srcKey), client.OpenOptions{})
	if err != nil {
		return err
	}
	defer source.Close()
	if err := before(opts.BeforeCopy); err != nil {
		return err
	}
	info := source.Info()
	a := attributesOf(info.Meta)
	if a.MD5 == nil || a.md5(&info) != nil {
		_, err = source.CopyTo(ctx, b.name(dstKey), client.PutOptions{})
		return err
	}
	sum := newDigest()
	if _, err := source.WriteTo(sum); err != nil {
		return err
	}
	_, err = source.CopyTo(ctx, b.name(dstKey), client.PutOptions{Meta: func() ([]byte, error) { return a.encode(sum) }})
	return err
}

// Delete implements driver.Bucket. Two concurrent calls for one blob may both succeed.
func (b *store) Delete(ctx context.Context, key string, opts *driver.DeleteOptions) error {
	if err := before(opts.BeforeDelete); err != nil {
		return err
	}
	if _, err := b.s.Stat(ctx, b.name(key)); err != nil {
		return err
	}
	_, err := b.s.Remove(ctx, b.name(key))
	return err
}

// SignedURL implements driver.Bucket; it is not supported.
func (b *store) SignedURL(context.Context, string, *driver.SignedURLOptions) (string, error) {
	return "", errUnsupported
}

// Close implements driver.Bucket.
func (b *store) Close() error {
	if b.close == nil {
		return nil
	}
	return b.close()
}
