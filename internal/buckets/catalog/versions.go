package catalog

import (
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// ParseVersionID parses the version ID in a request. It fails with InvalidArgument if the text does
// not have the form of a version ID, and with NotFound if the text has that form but is out of range.
func ParseVersionID(text string) (client.VersionID, error) {
	id, err := client.ParseVersionID(text)
	switch {
	case err == nil:
		return id, nil
	case len(text) == foci.VersionLen && strings.Trim(strings.ToLower(text), "0123456789abcdefghijklmnopqrstuvwxyz") == "":
		return "", foci.Errorf(foci.NotFound, "no version has the ID %s", text)
	}
	return "", s3err.Argument("versionId", text, "Invalid version id specified")
}

// SelectVersion prepares a read of the version with the given ID. An empty text selects the current
// version.
func (c *Catalog) SelectVersion(ctx context.Context, n foci.Name, text string) (client.VersionID, error) {
	if text == "" {
		return "", nil
	}
	id, err := ParseVersionID(text)
	if err != nil {
		return "", err
	}
	return id, c.RequireBucketMigrated(ctx, n.Bucket)
}

// LookUp describes a version of an object, or a file of an export. An empty text selects the current version.
func (c *Catalog) LookUp(ctx context.Context, n foci.Name, text string) (info client.Info, err error) {
	err = c.Route(n.Bucket, func() (err error) {
		info, err = c.lookUpStored(ctx, n, text)
		return err
	}, func(e client.Export) (err error) {
		_, info, err = c.FindFile(ctx, e, n, text)
		return err
	})
	return info, err
}

func (c *Catalog) lookUpStored(ctx context.Context, n foci.Name, text string) (client.Info, error) {
	id, err := c.SelectVersion(ctx, n, text)
	if err != nil {
		return client.Info{}, err
	}
	if id == "" {
		return c.session.Stat(ctx, n)
	}
	v, err := c.session.StatVersion(ctx, n, id)
	switch {
	case err != nil:
	case v.ID != id:
		err = ErrOtherVersion
	case v.DeleteMarker:
		err = errDeleteMarker(&v)
	}
	return objmeta.VersionInfo(n.Bucket, &v), err
}

// ErrOtherVersion is the error of a read that selected a null version by the store's internal ID for that version. S3
// clients know such a version only as "null".
var ErrOtherVersion = foci.Errorf(foci.NotFound, "no version has this ID")

// errDeleteMarker returns the error of a read that found the delete marker v.
func errDeleteMarker(v *client.ObjectVersion) error {
	return &foci.Error{Kind: foci.NotFound, Msg: "the version is a delete marker", Err: client.DeleteMarker{ID: v.ID, Written: v.Written}}
}
