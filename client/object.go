package client

import (
	"cmp"
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/core/quorum"
)

// OpenOptions select the version to open. The zero value selects the newest content.
type OpenOptions struct {
	Version foci.Version // Version selects the content as of this version. Zero selects the newest content.
	// VersionID selects a version by its ID. At selects the content that was current at a past time.
	// Set at most one of Version, VersionID and At. For a versioned object, Version is a version ID.
	VersionID VersionID
	At        time.Time
}

// Object gives random access to one version of an object, regardless of concurrent writes. If that version is
// garbage-collected, reads fail with Gone. An Object is safe for concurrent use and must be closed. Each of its readers
// holds at most three 4 MiB fragments in memory. If Config.Tables has several route tables of equal rank, each
// additional table adds two fragments.
type Object struct {
	s     *Session
	info  Info
	found quorum.Found
	// snapshot is nil if the bytes came with the version query.
	snapshot *paging.Snapshot
	// lastListed caches the span of the object's log that a reader listed most recently.
	lastListed atomic.Pointer[paging.Listed]
	ctx        context.Context
	end        context.CancelCauseFunc
}

var (
	_ io.ReaderAt = (*Object)(nil)
	_ io.WriterTo = (*Object)(nil)
)

// Open opens an object for reading at any offset. It has the same consistency and errors as
// [Session.Get]. When ctx ends, reading stops too.
func (s *Session) Open(ctx context.Context, n foci.Name, o OpenOptions) (*Object, error) {
	sel := selection{o.Version, o.VersionID, o.At}
	if err := cmp.Or(n.Validate(), sel.check()); err != nil {
		return nil, err
	}
	obj, err := s.open(ctx, n, sel)
	return obj, annotate("open", n, err)
}

func (s *Session) open(ctx context.Context, n foci.Name, sel selection) (*Object, error) {
	obj := &Object{s: s}
	obj.ctx, obj.end = context.WithCancelCause(ctx)
	err := s.pin(ctx, n, sel, nil, readSmall, nil, func(found quorum.Found) (err error) {
		obj.info, obj.found, obj.snapshot = infoOf(n, &found), found, nil
		if isInlineContent(&found) {
			return cmp.Or(obj.info.describe(&found.Entry, found.Meta), s.checkReadable(obj.info.Encryption))
		}
		if obj.snapshot, err = s.scan(obj.ctx, n, &found, firstPage, nil); err == nil {
			err = cmp.Or(obj.info.describeSnapshot(obj.snapshot), s.checkReadable(obj.info.Encryption), s.describeAppends(obj.ctx, &obj.info, &found))
		}
		return err
	})
	if err != nil {
		obj.end(nil)
		return nil, err
	}
	return obj, nil
}

// firstPage is how many bytes of payload an open object caches. It is enough for most manifest records.
const firstPage = 64 << 10

// Info describes the opened version.
func (o *Object) Info() Info { return o.info }

// ReadAt implements [io.ReaderAt].
func (o *Object) ReadAt(p []byte, off int64) (int, error) {
	if err := o.closed(); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, foci.Errorf(foci.Invalid, "offset %d: want 0 or more", off)
	}
	if off >= o.info.Size || len(p) == 0 {
		if len(p) > 0 {
			return 0, io.EOF
		}
		return 0, nil
	}
	r := o.reader(off, int64(len(p)))
	defer r.Close()
	n, err := io.ReadFull(r, p)
	if err == io.ErrUnexpectedEOF { // not errors.Is: a failed fetch may wrap this error
		err = io.EOF
	}
	return n, err
}

// Range returns a reader for length bytes starting at off, or fewer if the object ends first. A
// negative length reads to the end. If off is outside the object, the first Read fails with
// Invalid. The reader is not safe for concurrent use and must be closed.
func (o *Object) Range(off, length int64) io.ReadCloser {
	if o.closed() == nil && (off < 0 || off > o.info.Size) {
		r := o.reader(0, 0)
		r.err = foci.Errorf(foci.Invalid, "offset %d is outside the object's %d bytes", off, o.info.Size)
		return r
	}
	if length < 0 {
		length = o.info.Size
	}
	return o.reader(off, length)
}

// WriteTo writes the object's entire content to w.
func (o *Object) WriteTo(w io.Writer) (int64, error) {
	r := o.reader(0, o.info.Size)
	defer r.Close()
	return r.WriteTo(w)
}

// Close makes all running and later reads of the object fail with Closed. It always returns nil.
func (o *Object) Close() error {
	o.end(errObjectClosed)
	return nil
}

var errObjectClosed = foci.Errorf(foci.Closed, "the object is closed")

// closed returns the error for a read after Close.
func (o *Object) closed() error {
	if context.Cause(o.ctx) == errObjectClosed {
		return errObjectClosed
	}
	return nil
}

// reader returns a reader for a byte range, clamped to the object's size.
func (o *Object) reader(off, length int64) *content {
	off = min(max(off, 0), o.info.Size) // off is out of range only if the object is closed.
	length = min(length, o.info.Size-off)
	c := &content{s: o.s, name: o.info.Name, found: o.found, versionID: o.info.VersionID, lastListed: &o.lastListed}
	if o.snapshot == nil {
		c.ctx, c.err = o.ctx, c.beginInline(off, length)
		return c
	}
	c.ctx, c.cancel = context.WithCancel(o.ctx)
	c.beginPages(o.snapshot, off, length, o.lastListed.Load())
	return c
}
