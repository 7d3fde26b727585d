package s3

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// versioned reports whether a bucket's versioning is enabled or suspended, according to the newest
// layout that the gateway has seen.
func (s *Server) versioned(bucket string) bool {
	return s.s.Client().Bucket(bucket).Versioning != client.VersioningOff
}

// asked returns the versionId parameter, or "" for the current version.
func (c *call) asked() (string, error) {
	id := c.query.Get("versionId")
	if id == "" && c.query.Has("versionId") {
		return "", s3err.Argument("versionId", "", "Version id cannot be the empty string")
	}
	return id, nil
}

// parseVersionID parses the version ID in a request. It fails with InvalidArgument if the text does
// not have the form of a version ID, and with NotFound if the text has that form but is out of range.
func parseVersionID(text string) (client.VersionID, error) {
	id, err := client.ParseVersionID(text)
	switch {
	case err == nil:
		return id, nil
	case len(text) == foci.VersionLen && strings.Trim(strings.ToLower(text), "0123456789abcdefghijklmnopqrstuvwxyz") == "":
		return "", foci.Errorf(foci.NotFound, "no version has the ID %s", text)
	}
	return "", s3err.Argument("versionId", text, "Invalid version id specified")
}

// selectVersion prepares a read of the version with the given ID. An empty text selects the current
// version.
func (c *call) selectVersion(n foci.Name, text string) (client.VersionID, error) {
	if text == "" {
		return "", nil
	}
	id, err := parseVersionID(text)
	if err != nil {
		return "", err
	}
	return id, c.requireMigrated(c.r.Context(), versionScope{bucket: n.Bucket, key: n.Key})
}

// errOtherVersion is the result of a read that found a null version by the ID that the store uses
// for it. S3 clients know such a version only as "null".
var errOtherVersion = foci.Errorf(foci.NotFound, "no version has this ID")

// showNewVersion sets the version ID header for a version that was written, unless the version is
// null.
func showNewVersion(h http.Header, id client.VersionID) {
	if id != "" && id != client.NullVersion {
		h.Set("X-Amz-Version-Id", string(id))
	}
}

// showVersion sets the version ID header for a version that was read. As in S3, "null" appears only
// in a versioned bucket, or if the client asked for it.
func (c *call) showVersion(id client.VersionID) {
	if id == client.NullVersion && !c.query.Has("versionId") {
		if b := c.s.Client().Bucket(c.bucket); b.Versioning == client.VersioningOff || b.Migrating {
			return
		}
	}
	if id != "" {
		c.w.Header().Set("X-Amz-Version-Id", string(id))
	}
}

// deleteMarkerIn returns the delete marker that caused err, if there is one.
func deleteMarkerIn(err error) (marker client.DeleteMarker, ok bool) {
	return marker, errors.As(err, &marker)
}

// errDeleteMarker returns the error of a read that found the delete marker v.
func errDeleteMarker(v *client.ObjectVersion) error {
	return &foci.Error{Kind: foci.NotFound, Msg: "the version is a delete marker", Err: client.DeleteMarker{ID: v.ID, Written: v.Written}}
}

// notFound converts the NotFound error of a read to the S3 error that says what is missing. id is the
// version ID in the request, or "". notFound returns other errors unchanged.
func (c *call) notFound(n foci.Name, id string, err error) error {
	var known *s3err.Fault
	if err == nil || errors.As(err, &known) || foci.KindOf(err) != foci.NotFound {
		return err
	}
	if err := c.requireBucket(n.Bucket); err != nil {
		return err
	}
	_, marker := deleteMarkerIn(err)
	switch {
	case id == "":
		return s3err.NoSuchKey
	case marker:
		return s3err.MethodNotAllowed
	}
	return s3err.NoSuchVersion.About("Key", n.Key).About("VersionId", id)
}

// missing is like [call.notFound] for the request's own object. It also sets the response headers
// that describe a delete marker.
func (c *call) missing(id string, err error) error {
	if marker, ok := deleteMarkerIn(err); ok {
		h := c.w.Header()
		h.Set("X-Amz-Delete-Marker", "true")
		h.Set("X-Amz-Version-Id", string(marker.ID))
		if id != "" {
			h.Set("Allow", http.MethodDelete)
			h.Set("Last-Modified", time.Unix(0, marker.Written.Time).UTC().Format(http.TimeFormat))
		}
	}
	return c.notFound(c.name(), id, err)
}
