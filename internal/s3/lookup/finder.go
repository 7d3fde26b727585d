// Package lookup finds the object version that an S3 request reads. It confirms the request's access against that
// version, and returns S3's errors for a missing bucket, key or version.
package lookup

import (
	"errors"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// Finder looks up objects for one request.
type Finder struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Access  *access.Checker

	// Website reports whether the request is for a website; see [Finder.HideAbsence].
	Website bool
}

// Open opens a version of an object. An empty text selects the current version.
func (f *Finder) Open(n foci.Name, text string) (*client.Object, *objmeta.Attributes, error) {
	id, err := f.Catalog.SelectVersion(f.Req.Context(), n, text)
	if err != nil {
		return nil, nil, err
	}
	o, err := f.Session.Open(f.Req.Context(), n, client.OpenOptions{VersionID: id})
	if err != nil {
		return nil, nil, err
	}
	info := o.Info()
	if id != "" && info.VersionID != id {
		_ = o.Close() // never fails
		return nil, nil, catalog.ErrOtherVersion
	}
	a := objmeta.Of(&info)
	if err := f.Access.Confirm(n, a); err != nil {
		_ = o.Close() // never fails
		return nil, nil, err
	}
	return o, a, nil
}

// Stat describes a version of the request's object, and sets the response headers that identify the
// version. An empty id selects the current version.
func (f *Finder) Stat(id string) (client.Info, *objmeta.Attributes, error) {
	info, err := f.Catalog.LookUp(f.Req.Context(), f.Req.Name(), id)
	if err != nil {
		return info, nil, f.Missing(id, err)
	}
	a := objmeta.Of(&info)
	if err := f.Access.Confirm(f.Req.Name(), a); err != nil {
		return info, nil, err
	}
	f.ShowVersion(info.VersionID)
	return info, a, nil
}

// describe returns the description of an open object as S3 clients see it. a is the object's attributes.
func describe(o *client.Object, a *objmeta.Attributes) client.Info {
	info := o.Info()
	if a.Customer != nil {
		info.Size = *a.Size
	}
	return info
}

// ShowVersion sets the version ID header for a version that was read. As in S3, "null" appears only
// in a versioned bucket, or if the client asked for it.
func (f *Finder) ShowVersion(id client.VersionID) {
	if id == client.NullVersion && !f.Req.Query.Has("versionId") {
		if b := f.Session.Client().Bucket(f.Req.Bucket); b.Versioning == client.VersioningOff || b.Migrating {
			return
		}
	}
	if id != "" {
		f.Req.W.Header().Set("X-Amz-Version-Id", string(id))
	}
}

// DeleteMarkerIn returns the delete marker that caused err, if there is one.
func DeleteMarkerIn(err error) (marker client.DeleteMarker, ok bool) {
	return marker, errors.As(err, &marker)
}

// NotFound converts the NotFound error of a read to the S3 error that says what is missing. id is the
// version ID in the request, or "". NotFound returns other errors unchanged.
func (f *Finder) NotFound(n foci.Name, id string, err error) error {
	var known *s3err.Fault
	if err == nil || errors.As(err, &known) || foci.KindOf(err) != foci.NotFound {
		return err
	}
	if err := f.Catalog.RequireBucket(f.Req.Context(), n.Bucket); err != nil {
		return err
	}
	_, marker := DeleteMarkerIn(err)
	switch {
	case id == "":
		return s3err.NoSuchKey
	case marker:
		return s3op.NotAllowed(f.Req.HTTP.Method, "DeleteMarker")
	}
	return s3err.NoSuchVersion.About("Key", n.Key).About("VersionId", id)
}

// Missing is like [Finder.NotFound] for the request's own object. It also sets the response headers
// that describe a delete marker, and calls [Finder.HideAbsence] for a read.
func (f *Finder) Missing(id string, err error) error {
	fault := f.NotFound(f.Req.Name(), id, err)
	if f.ReadsObject() {
		fault = f.HideAbsence(f.Req.Name(), fault)
	}
	// A website's visitor may learn that a page is missing, but not that the page once existed.
	if marker, ok := DeleteMarkerIn(err); ok && !f.Website && !errors.Is(fault, s3err.AccessDenied) {
		h := f.Req.W.Header()
		h.Set("X-Amz-Delete-Marker", "true")
		h.Set("X-Amz-Version-Id", string(marker.ID))
		if id != "" {
			h.Set("Allow", http.MethodDelete)
			h.Set("Last-Modified", time.Unix(0, marker.Written.Time).UTC().Format(http.TimeFormat))
		}
	}
	return fault
}
