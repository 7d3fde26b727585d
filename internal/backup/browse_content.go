package backup

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// Reading selects the objects of [Browser.Read].
type Reading struct {
	Selection
	// Version selects a version of the object with Selection.Key. The default is the current version.
	Version client.VersionID
	// CustomerKey decrypts the SSE-C objects. It may be nil.
	CustomerKey *ssec.CustomerKey
}

// Content is the content of an object in a backup.
type Content struct {
	// Info has the fields Name, Size, Meta, Appends and Written. Size is the size of the plaintext.
	client.Info
	// Open returns a reader of the plaintext, which fails at the first damage. It may be called several times.
	Open func() (io.Reader, error)
}

// Read calls visit concurrently for the selected objects that have content. The content is readable only during the
// call. If an object is damaged or needs another customer key, Read adds it to the report and continues. It fails with
// NotFound if nothing matches.
func (b *Browser) Read(ctx context.Context, q Reading, visit func(*Content) error) error {
	b.noteOmissions(q.Selection)
	if err := b.check(Listing{Bucket: q.Bucket, Versions: q.Version != ""}); err != nil {
		return err
	}
	var found, hasVersions atomic.Bool
	err := b.eachUnit(ctx, q.Selection, func(ctx context.Context, unit int) error {
		return b.from.objects(ctx, unit, q.Selection, b.unwrap(ctx), b.named(ctx, q.Selection, func(name foci.Name, o savedObject) error {
			all, currentLost, err := b.readVersions(ctx, o, q.Version == "")
			at := len(all) - 1
			if q.Version != "" {
				at = slices.IndexFunc(all, func(v *savedVersion) bool { return b.versionID(v) == q.Version || v.ID.String() == string(q.Version) })
			}
			if slices.ContainsFunc(all, func(v *savedVersion) bool { return !v.marker }) {
				hasVersions.Store(true)
			}
			if err != nil || at < 0 || all[at].marker || currentLost && q.Version == "" {
				return err
			}
			found.Store(true)
			c, err := plainContent(ctx, name, o, all[at], q.CustomerKey)
			if err != nil {
				b.failures.add(fmt.Errorf("%v: %w", name, err))
				return nil
			}
			return visit(c)
		}), func() error { return nil })
	})
	if err != nil || found.Load() {
		return err
	}
	if q.Key != "" && hasVersions.Load() && b.failures.total() == 0 {
		what := "the object was deleted before the backup, but has older versions"
		if q.Version != "" {
			what = "the backup has no content with the version ID " + foci.Clip(string(q.Version))
		}
		return &foci.Error{Kind: foci.Gone, Where: q.Bucket + "/" + q.Key, Msg: what, Fix: "list the versions with foci backups ls --versions, and choose one with --version"}
	}
	return b.requireBucket(ctx, q.Selection)
}

// readVersions returns the usable versions of an object; see [salvage]. Damage is only a warning if the caller needs just the
// current version, and that version is intact.
func (b *Browser) readVersions(ctx context.Context, o savedObject, onlyCurrent bool) (all []*savedVersion, currentLost bool, err error) {
	h, err := readHistory(ctx, o, Selection{})
	if !isDamage(err) {
		return h.versions(), false, err
	}
	s, err := salvage(ctx, o)
	if err != nil {
		return nil, false, err
	}
	if onlyCurrent && !s.currentLost {
		b.failures.addWarning(s.loss().Error())
	} else {
		b.failures.add(s.loss())
	}
	h, err = readHistory(ctx, s, Selection{})
	return h.versions(), s.currentLost, err
}

// plainContent returns the content of a version. It fails if the content is encrypted with another customer key.
func plainContent(ctx context.Context, name foci.Name, o savedObject, v *savedVersion, customer *ssec.CustomerKey) (*Content, error) {
	stored := storedContent(func() io.Reader { return &contentReader{ctx: ctx, object: o, pending: v.records} })
	c := &Content{
		Info: client.Info{Name: name, Size: v.size, Meta: v.meta, Appends: len(v.records) - 1, Written: v.Written, Encryption: v.encryption},
		Open: func() (io.Reader, error) { return stored(), nil },
	}
	envelope := objmeta.Of(&c.Info).Customer
	switch {
	case envelope == nil && !v.encryption.Customer:
		return c, nil
	case envelope == nil:
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "a client other than the S3 gateway has encrypted the object or replaced its metadata", Fix: "restore it with foci restore --bucket, and read it with that client"}
	case customer == nil:
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "the object is encrypted with a customer's key (SSE-C)", Fix: "pass that key with --sse-c-key FILE"}
	}
	key, err := customer.Open(envelope)
	if err != nil {
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "the object is encrypted with another customer's key (SSE-C)", Fix: "pass that key with --sse-c-key FILE"}
	}
	c.Open = func() (io.Reader, error) {
		plain, err := key.Decrypt(envelope, stored, v.size)
		if err != nil {
			return nil, err
		}
		return plain.Range(0, plain.Size())
	}
	return c, nil
}

// storedContent opens the stored bytes of a version. It implements [ssec.Source].
type storedContent func() io.Reader

// Range always reads the content from its beginning. That is enough, because the only read at an offset is for a
// multipart object's list of parts.
func (open storedContent) Range(off, length int64) io.ReadCloser {
	r := open()
	_, _ = io.CopyN(io.Discard, r, off) // The reader repeats its error.
	return io.NopCloser(io.LimitReader(r, length))
}
