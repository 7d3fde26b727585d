package s3

import (
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/versionstore"
)

func (s *Server) versions() versionstore.Store {
	return versionstore.Store{Session: s.s, Now: s.cfg.Now, Hold: s.budget.Version}
}

// versioning returns a bucket's versioning status: s3xml.Enabled, s3xml.Suspended, or "" if it was
// never enabled.
func (c *call) versioning(bucket string) (string, error) {
	v, err := c.setting(c.r.Context(), versioningDocument, bucket)
	status, _ := v.(string)
	return status, err
}

// validVersion reports whether id looks like a Foci version ID. IDs from other S3 servers do not.
func validVersion(id string) bool {
	return id == objmeta.Null || len(id) == foci.VersionLen && strings.Trim(strings.ToLower(id), "0123456789abcdefghijklmnopqrstuvwxyz") == ""
}

// readTries limits the retries when concurrent writes move or replace the version being read.
const readTries = 8

// at calls the get callback with the name under which a version is stored: the object itself, or
// the record of a noncurrent version. An empty id means the current version. The callback returns
// the attributes of the object that it read, and may be called several times.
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
	if err := c.requireBucket(n.Bucket); err != nil {
		return err
	}
	return s3err.NoSuchVersion.About("Key", n.Key).About("VersionId", id)
}

// asked returns the versionId parameter, or "" for the current version.
func (c *call) asked() (string, error) {
	id := c.query.Get("versionId")
	if id == "" && c.query.Has("versionId") {
		return "", s3err.Argument("versionId", "", "Version id cannot be the empty string")
	}
	return id, nil
}
