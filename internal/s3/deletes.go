package s3

import (
	"cmp"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// deletesAtOnce is how many keys of a DeleteObjects request are removed concurrently.
const deletesAtOnce = 64

// deleteObjects handles DeleteObjects. The response has the result for each key.
func (c *call) deleteObjects() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	in, err := c.content("")
	if err != nil {
		return err
	}
	asked, err := s3xml.ReadDelete(in)
	if err != nil {
		return err
	}
	if err := in.rest(); err != nil {
		return err
	}
	status, err := c.versioning(c.bucket)
	if err != nil {
		return err
	}
	faults, done := make([]*s3err.Fault, len(asked.Objects)), make([]s3xml.DeletedKey, len(asked.Objects))
	var eg errgroup.Group
	eg.SetLimit(deletesAtOnce)
	for i := range asked.Objects {
		eg.Go(func() error {
			if err := c.removeOne(&asked.Objects[i], status, &done[i]); err != nil {
				faults[i] = s3err.Of(err)
			}
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	out := new(s3xml.Deleted)
	for i, f := range faults {
		switch {
		case f != nil:
			out.Errors = append(out.Errors, s3xml.NotDeleted{Key: asked.Objects[i].Key, VersionID: asked.Objects[i].VersionID, Code: f.Code, Message: f.Msg})
		case !asked.Quiet:
			out.Deleted = append(out.Deleted, done[i])
		}
	}
	return c.answer(http.StatusOK, out)
}

func (c *call) removeOne(v *s3xml.ObjectIdentifier, status string, done *s3xml.DeletedKey) error {
	if err := foci.ValidateKey(v.Key); err != nil {
		return err
	}
	if err := c.may(rights.Write, "DeleteObject", v.VersionID, c.bucket, v.Key); err != nil {
		return err
	}
	when, err := objmeta.ExpectedByDelete(v.ETag, v.Size, v.LastModifiedTime)
	if err != nil {
		return err
	}
	return c.remove(v.Key, v.VersionID, status, when, done)
}

// deleteObject handles DeleteObject. Deleting a missing key succeeds.
func (c *call) deleteObject() error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	h := c.r.Header
	when, err := objmeta.ExpectedByDelete(h.Get("If-Match"), h.Get("X-Amz-If-Match-Size"), h.Get("X-Amz-If-Match-Last-Modified-Time"))
	if err != nil {
		return err
	}
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	status, err := c.versioning(c.bucket)
	if err != nil {
		return err
	}
	var done s3xml.DeletedKey
	if err := c.remove(c.key, id, status, when, &done); err != nil {
		return err
	}
	if done.DeleteMarker != nil && *done.DeleteMarker {
		c.w.Header().Set("X-Amz-Delete-Marker", "true")
	}
	if id := cmp.Or(done.VersionID, done.MarkerVersionID); id != "" {
		c.w.Header().Set("X-Amz-Version-Id", id)
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

// remove deletes an object or, if id is not empty, permanently deletes that version.
func (c *call) remove(key, id, status string, when *objmeta.Expected, done *s3xml.DeletedKey) error {
	n := foci.Name{Bucket: c.bucket, Key: key}
	done.Key, done.VersionID = key, id
	var err error
	if id == "" || id == objmeta.Null && status == "" {
		done.MarkerVersionID, err = c.versions().Remove(c.r.Context(), n, status, when.Condition())
		if done.MarkerVersionID != "" {
			done.DeleteMarker = new(bool)
			*done.DeleteMarker = true
		}
		return err
	}
	if !validVersion(id) {
		return s3err.Argument("versionId", id, "Invalid version id specified")
	}
	if when != nil {
		info, a, err := c.stat(n, id)
		if err != nil {
			return err
		}
		if err := when.Validate(&info, a); err != nil { // a version never changes
			return err
		}
	}
	wasMarker, err := c.versions().Drop(c.r.Context(), n, id)
	if done.DeleteMarker = &wasMarker; wasMarker {
		done.MarkerVersionID = id
	}
	return err
}
