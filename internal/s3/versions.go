package s3

import (
	"net/http"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/versionstore"
)

func (s *Server) versions() versionstore.Store {
	return versionstore.Store{Session: s.s, Now: s.cfg.Now, Hold: s.budget.Version}
}

// versioning is what a bucket does with versions: s3xml.Enabled, s3xml.Suspended, or "".
func (c *call) versioning(bucket string) (string, error) {
	v, err := c.setting(c.r.Context(), versioningDocument, bucket)
	status, _ := v.(string)
	return status, err
}

// getBucketVersioning answers GetBucketVersioning.
func (c *call) getBucketVersioning() error {
	if err := c.wantBucket(c.bucket); err != nil {
		return err
	}
	text, err := c.read(c.r.Context(), versioningDocument, c.bucket)
	if err != nil {
		return err
	}
	if text == nil {
		return c.answer(http.StatusOK, new(s3xml.Versioning))
	}
	return versioningDocument.get(c)
}

// validVersion reports whether text may be a version: those of other S3 servers are none of ours.
func validVersion(id string) bool {
	return id == objmeta.Null || len(id) == foci.VersionLen && strings.Trim(strings.ToLower(id), "0123456789abcdefghijklmnopqrstuvwxyz") == ""
}

// readTries is how often a version is searched that becomes current, or is replaced, meanwhile.
const readTries = 8

// at has get read an object or, if id is not empty, the record that has this version of it. get
// returns the attributes of what it has read, and may be called several times.
func (c *call) at(n foci.Name, id string, get func(foci.Name) (*objmeta.Attributes, error)) error {
	if id == "" {
		_, err := get(n)
		return err
	}
	if !validVersion(id) {
		return s3err.Argument("versionId", id, "Invalid version id specified")
	}
	for range readTries {
		a, err := get(n)
		if err == nil && a.ID() == id {
			c.w.Header().Set("X-Amz-Version-Id", id)
			return nil
		}
		if err != nil && foci.KindOf(err) != foci.NotFound {
			return err
		}
		e, err := c.versions().Find(c.r.Context(), n, id)
		switch {
		case err != nil:
			return err
		case e == nil:
			return c.noVersion(n, id)
		case e.Marker:
			c.w.Header().Set("X-Amz-Delete-Marker", "true")
			c.w.Header().Set("X-Amz-Version-Id", id)
			return s3err.MethodNotAllowed
		}
		c.w.Header().Set("X-Amz-Version-Id", id)
		if _, err = get(e.Record()); err == nil || foci.KindOf(err) != foci.NotFound {
			return err
		}
	}
	return s3err.SlowDown
}

func (c *call) noVersion(n foci.Name, id string) error {
	if err := c.wantBucket(n.Bucket); err != nil {
		return err
	}
	return s3err.NoSuchVersion.About("Key", n.Key).About("VersionId", id)
}

// asked is the version that the request is for; "": the current one.
func (c *call) asked() (string, error) {
	id := c.query.Get("versionId")
	if id == "" && c.query.Has("versionId") {
		return "", s3err.Argument("versionId", "", "Version id cannot be the empty string")
	}
	return id, nil
}
