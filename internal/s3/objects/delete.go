package objects

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Deletes handles the deletion of objects and versions.
type Deletes struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Access  *access.Checker
	Finder  *lookup.Finder
	Locks   *objlock.Locks
	// Throttle charges a DeleteObjects request to the rate limits.
	Throttle func() error
}

// deletesAtOnce is how many keys of a DeleteObjects request are removed concurrently. Concurrent deletions share the
// fsyncs of a backend. A higher value would use all of the concurrent reads that a backend allows the gateway, and
// delay other S3 users.
const deletesAtOnce = 96

// DeleteMany handles DeleteObjects. The response has the result for each key.
func (h Deletes) DeleteMany() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	in, err := h.Req.Content("")
	if err != nil {
		return err
	}
	asked, err := s3xml.ReadDelete(in)
	if err != nil {
		return err
	}
	if err := in.Drain(); err != nil {
		return err
	}
	if slices.ContainsFunc(asked.Objects, h.mayDelete) { // An unauthorized client must not use up the bucket's rate limit.
		if err := h.Throttle(); err != nil {
			return err
		}
	}
	faults, done := make([]*s3err.Fault, len(asked.Objects)), make([]s3xml.DeletedKey, len(asked.Objects))
	forEachKey(deletionOrder(asked.Objects), func(i int) {
		if err := h.removeOne(&asked.Objects[i], &done[i]); err != nil {
			faults[i] = s3err.Of(err)
		}
	})
	for i, o := range asked.Objects {
		h.Req.Deletions = append(h.Req.Deletions, request.Deletion{Key: o.Key, VersionID: o.VersionID, Fault: faults[i]})
	}
	if h.Req.Client.Name == "" && allDenied(faults) {
		return s3err.AccessDenied
	}
	out := new(s3xml.Deleted)
	for i, f := range faults {
		switch {
		case f != nil:
			h.Req.AuditKey(asked.Objects[i].Key, f)
			out.Errors = append(out.Errors, s3xml.NotDeleted{Key: asked.Objects[i].Key, VersionID: asked.Objects[i].VersionID, Code: f.Code, Message: f.Msg})
		case !asked.Quiet:
			out.Deleted = append(out.Deleted, done[i])
		}
	}
	return h.Req.SendXML(http.StatusOK, out)
}

// forEachKey calls the remove function for every entry. It handles the entries of one key in sequence, and up to
// deletesAtOnce keys concurrently. A goroutine serves many keys, because a deletion needs a deep stack, and each new
// goroutine would have to grow its own.
func forEachKey(byKey map[string][]int, remove func(entry int)) {
	keys := make(chan []int, len(byKey))
	for _, entries := range byKey {
		keys <- entries
	}
	close(keys)
	var workers sync.WaitGroup
	for range min(len(byKey), deletesAtOnce) {
		workers.Go(func() {
			for entries := range keys {
				for _, i := range entries {
					remove(i)
				}
			}
		})
	}
	workers.Wait()
}

func (h Deletes) mayDelete(v s3xml.ObjectIdentifier) bool {
	return foci.ValidateKey(v.Key) == nil && h.Access.May(rights.Write, "DeleteObject", v.VersionID, h.Req.Bucket, v.Key) == nil
}

// allDenied reports whether every key of a request was denied.
func allDenied(faults []*s3err.Fault) bool {
	return len(faults) > 0 && !slices.ContainsFunc(faults, func(f *s3err.Fault) bool {
		// The denials of a watched request are copies with an explanation, so pointers cannot be compared.
		return f == nil || !f.Is(s3err.AccessDenied) || f.Msg != s3err.AccessDenied.Msg || f.Err != nil
	})
}

// deletionOrder groups the indexes of a request's entries by key. The entries of one key are deleted in sequence,
// because concurrent changes of a key conflict. A key's versions come oldest first, so that no version is made current
// only to be deleted next. The null version is usually the oldest. Entries without a version ID come last.
func deletionOrder(entries []s3xml.ObjectIdentifier) map[string][]int {
	rank := func(i int) string {
		switch id := entries[i].VersionID; id {
		case string(client.NullVersion):
			return ""
		case "":
			return last
		default:
			return id // Version IDs sort by time.
		}
	}
	byKey := map[string][]int{}
	for i := range entries {
		byKey[entries[i].Key] = append(byKey[entries[i].Key], i)
	}
	for _, indexes := range byKey {
		slices.SortStableFunc(indexes, func(a, b int) int { return strings.Compare(rank(a), rank(b)) })
	}
	return byKey
}

func (h Deletes) removeOne(v *s3xml.ObjectIdentifier, done *s3xml.DeletedKey) error {
	if err := foci.ValidateKey(v.Key); err != nil {
		return err
	}
	if err := h.Access.May(rights.Write, "DeleteObject", v.VersionID, h.Req.Bucket, v.Key); err != nil {
		return err
	}
	when, err := objmeta.ExpectedByDelete(v.ETag, v.Size, v.LastModifiedTime)
	if err != nil {
		return err
	}
	return h.remove(v.Key, v.VersionID, when, done)
}

// Delete handles DeleteObject. Deleting a missing key succeeds, unless the request has a condition.
func (h Deletes) Delete() error {
	id, err := h.Req.VersionID()
	if err != nil {
		return err
	}
	header := h.Req.HTTP.Header
	when, err := objmeta.ExpectedByDelete(header.Get("If-Match"), header.Get("X-Amz-If-Match-Size"), header.Get("X-Amz-If-Match-Last-Modified-Time"))
	if err != nil {
		return err
	}
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	var done s3xml.DeletedKey
	if err := h.remove(h.Req.Key, id, when, &done); err != nil {
		return err
	}
	if done.DeleteMarker != nil && *done.DeleteMarker {
		h.Req.W.Header().Set("X-Amz-Delete-Marker", "true")
	}
	if id := cmp.Or(done.VersionID, done.MarkerVersionID); id != "" {
		h.Req.W.Header().Set("X-Amz-Version-Id", id)
	}
	h.Req.W.WriteHeader(http.StatusNoContent)
	return nil
}

// remove deletes an object or, if id is not empty, permanently deletes that version.
func (h Deletes) remove(key, id string, when *objmeta.Expected, done *s3xml.DeletedKey) error {
	n := foci.Name{Bucket: h.Req.Bucket, Key: key}
	done.Key, done.VersionID = key, id
	// In an unversioned bucket, "null" names whichever content is current, so a condition needs a
	// compare-and-set.
	if id == "" || id == string(client.NullVersion) && when != nil && !h.Catalog.Versioned(h.Req.Bucket) {
		marker, err := h.removeCurrent(n, when)
		if marker != "" {
			done.DeleteMarker, done.MarkerVersionID = new(bool), string(marker)
			*done.DeleteMarker = true
		}
		return err
	}
	wasMarker, err := h.removeVersion(n, id, when)
	if done.DeleteMarker = &wasMarker; wasMarker {
		done.MarkerVersionID = id
	}
	if err != nil && foci.KindOf(err) == foci.NotFound && when == nil {
		return nil
	}
	return h.Finder.NotFound(n, id, err)
}

// removeCurrent deletes the current object. In a versioned bucket, it adds a delete marker and returns
// the marker's ID. In an unversioned bucket, it writes a tombstone only if the object exists, because
// tombstones for arbitrary keys would waste space.
func (h Deletes) removeCurrent(n foci.Name, when *objmeta.Expected) (marker client.VersionID, err error) {
	ctx := h.Req.Context()
	if when == nil && !h.Catalog.Versioned(n.Bucket) {
		// The read may bring a newer layout, in which the bucket is versioned.
		switch _, err := h.Session.Stat(ctx, n); {
		case err == nil:
		case foci.KindOf(err) != foci.NotFound:
			return "", err
		case !h.Catalog.Versioned(n.Bucket):
			return "", nil
		}
	}
	err = objwrite.WriteIf(ctx, h.Session, n, when.Condition(), func(unchanged client.Condition) error {
		res, err := h.Session.Delete(ctx, n, unchanged)
		marker = res.VersionID
		return err
	})
	return marker, err
}

// removeVersion permanently deletes a version, and reports whether it was a delete marker. It fails
// with NotFound if the version does not exist.
func (h Deletes) removeVersion(n foci.Name, text string, when *objmeta.Expected) (wasMarker bool, err error) {
	id, err := catalog.ParseVersionID(text)
	if err != nil {
		return false, err
	}
	if when != nil {
		v, err := h.Session.StatVersion(h.Req.Context(), n, id)
		if err != nil {
			return false, err
		}
		if v.DeleteMarker {
			return false, s3err.MethodNotAllowed
		}
		info := objmeta.VersionInfo(n.Bucket, &v)
		if err := when.Validate(&info, objmeta.Of(&info)); err != nil {
			return false, err
		}
		id = client.VersionID(v.Cursor.String()) // The ID "null" could later refer to a newer version.
	}
	v, err := h.Locks.DeleteVersion(n, text, id)
	return v.DeleteMarker, err
}

// last is the greatest character that a key can contain.
const last = "\U0010ffff"
