package console

import (
	"context"
	"errors"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Exports reads the files of exports, without checking the viewer's rights. The S3 gateway's catalog implements it.
type Exports interface {
	// FindFile finds a file, and describes it as an object. The version is an ID, or "".
	FindFile(ctx context.Context, e client.Export, n foci.Name, version string) (*fsexport.File, client.Info, error)
	// ListFiles returns one page of a listing. A short or empty page need not be the last.
	ListFiles(ctx context.Context, e client.Export, o fsexport.ListOptions) (client.Page, error)
}

// The methods in this file first try to read a bucket as an ordinary bucket, with a granted session. If that read fails
// with foci.ErrFileSystem, the error shows two things: the bucket is currently an export, and the console's credential,
// if it uses one, has the right to read the bucket.

// exportBehind returns the definition of an export, if err is a session's refusal to read that export.
func exportBehind(s *client.Session, bucket string, err error) (client.Export, bool) {
	if !errors.Is(err, foci.ErrFileSystem) {
		return client.Export{}, false
	}
	return s.Client().Export(bucket)
}

// readerOf returns the reader for an export. A person's requests use the node's rights, and a credential needs its own right.
func (p *policy) readerOf(ctx context.Context, e client.Export) (Exports, error) {
	if v := visitOf(ctx); v != nil {
		return v.Exports(), nil
	}
	if !p.viewer.rights.Allows(rights.Read, e.FileSystem) {
		return nil, foci.Errorf(foci.Denied, "the bucket is an export of file system %s, which your credential may not read", e.FileSystem)
	}
	return p.exports, nil
}

// listPage is like [client.Session.ListPage], and also lists an export. Only the last page can be empty.
func (p *policy) listPage(ctx context.Context, s *client.Session, bucket string, o client.ListOptions) (client.Page, error) {
	page, err := s.ListPage(ctx, bucket, o)
	e, isExport := exportBehind(s, bucket, err)
	if !isExport {
		return page, err
	}
	exports, err := p.readerOf(ctx, e)
	for page.Next = o.After; err == nil; {
		page, err = exports.ListFiles(ctx, e, fsexport.ListOptions{Prefix: o.Prefix, Delimiter: o.Delimiter, After: page.Next, Limit: o.Limit})
		if len(page.Items) > 0 || page.Next == "" {
			break
		}
	}
	return page, err
}

// findVersion is like [client.Session.StatVersion], and also finds a file in an export.
func (p *policy) findVersion(ctx context.Context, s *client.Session, ref objectRef) (client.ObjectVersion, error) {
	v, err := s.StatVersion(ctx, ref.Name, ref.Version)
	e, isExport := exportBehind(s, ref.Bucket, err)
	if !isExport {
		return v, err
	}
	f, err := p.openFile(ctx, e, ref)
	if err != nil {
		return client.ObjectVersion{}, err
	}
	return client.ObjectVersion{Key: ref.Key, ID: client.NullVersion, Latest: true, Size: f.info.Size, Meta: f.info.Meta, Written: f.info.Written}, nil
}

// content is an open object, or a file in an export.
type content interface {
	Info() client.Info
	Range(offset, length int64) io.ReadCloser
	Close() error
}

// openContent is like [client.Session.Open], and also opens a file in an export.
func (p *policy) openContent(ctx context.Context, s *client.Session, ref objectRef) (content, error) {
	obj, err := s.Open(ctx, ref.Name, client.OpenOptions{VersionID: ref.Version})
	if e, isExport := exportBehind(s, ref.Bucket, err); isExport {
		return p.openFile(ctx, e, ref)
	}
	return obj, err
}

func (p *policy) openFile(ctx context.Context, e client.Export, ref objectRef) (*exportedFile, error) {
	exports, err := p.readerOf(ctx, e)
	if err != nil {
		return nil, err
	}
	if ref.Version != "" {
		return nil, foci.Errorf(foci.NotFound, "the files of an export have no versions")
	}
	file, info, err := exports.FindFile(ctx, e, ref.Name, "")
	if err != nil {
		return nil, err
	}
	info.Appends = 0 // For a file, the gateway uses Appends only to evaluate conditions on dates.
	return &exportedFile{ctx: ctx, file: file, info: info}, nil
}

// exportedFile implements content. Its readers fail if the file changes.
type exportedFile struct {
	ctx  context.Context
	file *fsexport.File
	info client.Info
}

func (f *exportedFile) Info() client.Info { return f.info }

func (f *exportedFile) Close() error { return nil }

func (f *exportedFile) Range(offset, length int64) io.ReadCloser {
	r, err := f.file.Range(f.ctx, offset, length)
	if err != nil {
		return io.NopCloser(failedReader{err})
	}
	return r
}

// failedReader returns an error from every read.
type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }
