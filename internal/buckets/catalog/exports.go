package catalog

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/mediatype"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// ReadExportsWith makes the catalog read the files of exports. Call it before any other method. Without this call,
// reading an export fails, as it does through a session.
func (c *Catalog) ReadExportsWith(pool *fsexport.Pool) { c.exports = pool }

// IsExport reports whether a bucket is the export of a file system, in the newest layout that the gateway has seen.
func (c *Catalog) IsExport(bucket string) bool {
	_, is := c.session.Client().Export(bucket)
	return is
}

// IsFileSystem reports whether the layout lists a bucket as the bucket of a file system.
func (c *Catalog) IsFileSystem(bucket string) bool {
	l := peer.Of(c.session.Client()).Layout()
	return l != nil && l.Buckets[bucket].FileSystem
}

// Route calls the exported callback if the bucket is an export, and the stored callback otherwise. Either callback may
// update the layout. If the bucket's export definition has changed as a result, Route starts again. It does not start
// again after a successful call of the stored callback.
func (c *Catalog) Route(bucket string, stored func() error, exported func(client.Export) error) (err error) {
	if c.exports == nil {
		return stored()
	}
	for {
		e, isExport := c.session.Client().Export(bucket)
		if isExport {
			err = ExportError(exported(e))
		} else if err = stored(); err == nil {
			return nil
		}
		if current, _ := c.session.Client().Export(bucket); current == e {
			return err
		}
	}
}

// ExportError converts the errors of package fsexport that S3 clients should retry.
func ExportError(err error) error {
	switch {
	case errors.Is(err, fsexport.ErrChanged):
		return s3err.SlowDown.With("The file changed while it was being read. Send the request again.").Because(err)
	case errors.Is(err, fsexport.ErrUnavailable):
		return s3err.ServiceUnavailable.With("%s", err.Error())
	}
	return err
}

// FindFile finds a file in an export, and describes it as an object. text is the version ID in the request, or "".
// Each file has only the null version.
func (c *Catalog) FindFile(ctx context.Context, e client.Export, n foci.Name, text string) (*fsexport.File, client.Info, error) {
	if text != "" {
		id, err := ParseVersionID(text)
		if err != nil {
			return nil, client.Info{}, err
		}
		if id != client.NullVersion {
			return nil, client.Info{}, ErrOtherVersion
		}
	}
	f, err := c.exports.Stat(ctx, e, n.Key)
	if err != nil {
		return nil, client.Info{}, err
	}
	info := client.Info{Name: n, Size: f.Size, VersionID: client.NullVersion, Version: f.Written, Written: f.Written}
	if f.Touched {
		info.Appends = 1 // As after an append, a date in If-Range does not identify the content.
	}
	info.Meta, err = (&objmeta.Attributes{ContentType: mediatype.ForName(n.Key)}).Encode()
	return f, info, err
}

// ListFiles lists an export as [client.Session.ListPage] lists another bucket. The items have no metadata.
func (c *Catalog) ListFiles(ctx context.Context, e client.Export, o fsexport.ListOptions) (client.Page, error) {
	files, err := c.exports.List(ctx, e, o)
	page := client.Page{Items: make([]client.Item, len(files.Items)), Next: files.Next}
	for i, f := range files.Items {
		page.Items[i] = client.Item{Key: f.Key, Prefix: f.Prefix, Size: f.Size, VersionID: client.NullVersion, Version: f.Written, Written: f.Written}
	}
	return page, err
}
