package lookup

import (
	"context"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// Object is an open version of a stored object, or a file of an export. It must be closed.
type Object struct {
	Info       client.Info // Info describes the object as S3 clients see it.
	Attributes *objmeta.Attributes

	ctx    context.Context
	stored *client.Object // stored is nil for a file.
	file   *fsexport.File
	// fileSystem is the bucket that holds the file.
	fileSystem client.Bucket
}

// Find is like [Finder.Open], but also finds the files of exports.
func (f *Finder) Find(n foci.Name, text string) (*Object, error) {
	o := &Object{ctx: f.Req.Context()}
	err := f.Catalog.Route(n.Bucket, func() (err error) {
		if o.stored, o.Attributes, err = f.Open(n, text); err == nil {
			o.Info = describe(o.stored, o.Attributes)
		}
		return err
	}, func(e client.Export) (err error) {
		if o.file, o.Info, err = f.Catalog.FindFile(o.ctx, e, n, text); err != nil {
			return err
		}
		o.Attributes, o.fileSystem = objmeta.Of(&o.Info), f.Session.Client().Bucket(e.FileSystem)
		return f.Access.Confirm(n, o.Attributes)
	})
	if err != nil {
		return nil, err
	}
	return o, nil
}

// Decrypt prepares the object for reading. key is the result of [sse.CheckCustomerKey].
func (o *Object) Decrypt(key *ssec.ObjectKey) (sse.Readable, error) {
	if o.stored == nil {
		return sse.Readable{ReadFile: o.readFile}, nil
	}
	return sse.Decrypt(o.stored, o.Attributes, key)
}

func (o *Object) readFile(at, length int64) (io.ReadCloser, error) {
	r, err := o.file.Range(o.ctx, at, length)
	if err != nil {
		return nil, catalog.ExportError(err)
	}
	return r, nil
}

// ContentEncryption returns the encryption that a copy must keep. For a file, that is the default of its file system.
func (o *Object) ContentEncryption() (client.Encryption, error) {
	if o.stored == nil {
		return o.fileSystem.Encryption, nil
	}
	return o.stored.ContentEncryption(o.ctx)
}

// Close closes the object.
func (o *Object) Close() {
	if o.stored != nil {
		_ = o.stored.Close() // never fails
	}
}
