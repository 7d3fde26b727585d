package access

import (
	"net/http"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// An access is one operation on a bucket or an object that a request must be allowed to perform.
//
// A decision can depend on the object's ACL or tags, and the object can change before the handler
// reads it. Such an access is therefore decided twice:
//
//  1. [Checker.checkAccess] looks the object up, decides, and records the access as provisional.
//  2. [Checker.Confirm] decides again with the attributes of the version that the handler has read.
type access struct {
	right   rights.Op
	call    string // call is the name of the S3 operation.
	version string // version is the version ID in the request, or "".
	name    foci.Name
	// implied reports whether the access is a side effect, which needs no Allow.
	implied bool
	// onNewObject reports whether the access sets an attribute of the object that the request creates.
	onNewObject bool
	// weakens is the value of [Query.Weakens].
	weakens string
	// forSummary is the value of [Query.ForSummary].
	forSummary bool

	// object and upload are nil until the caller or the decision supplies them.
	object *objmeta.Attributes
	upload *upload.Upload
	// provisional reports whether the decision used an object that the handler has not read.
	provisional bool
	// lacksAddress reports whether a policy has needed the client's address, which a proxy hides.
	lacksAddress bool
	// why records the rule that has decided the access.
	why cause
	// err is the error of a failed lookup. It fails the request.
	err error
}

// checkAccess fails unless an access is allowed. Only accesses that depend on an object modify c, so
// DeleteObjects may call it concurrently.
func (c *Checker) checkAccess(q *access) error {
	err := c.decide(q)
	if err == nil && q.provisional {
		c.provisional = append(c.provisional, q)
	}
	return c.explained(q, err)
}

// Confirm repeats the provisional decisions about an object with the attributes that were read. Call it
// before anything about the object is sent or changed.
func (c *Checker) Confirm(n foci.Name, a *objmeta.Attributes) error {
	if c.catalog.IsFileSystem(n.Bucket) { // The gateway may not have known before the read that the bucket holds a file system.
		if err := c.decide(&access{right: rights.Read, call: "GetObject", name: n, object: a}); err != nil {
			return err
		}
	}
	for _, q := range c.provisional {
		if q.name != n {
			continue
		}
		q.object = a
		if err := c.decide(q); err != nil {
			return c.explained(q, err)
		}
	}
	return nil
}

// DependsOnObject reports whether an object's ACL or tags contributed to allowing an access to the object.
func (c *Checker) DependsOnObject(n foci.Name) bool {
	return slices.ContainsFunc(c.provisional, func(q *access) bool { return q.name == n })
}

// MayOnNewObject authorizes an operation that a write performs on the object that it creates. The ACL
// and the tags of the object that the write replaces do not count.
func (c *Checker) MayOnNewObject(call string) error {
	return c.checkAccess(&access{right: rights.Write, call: call, onNewObject: true, name: c.req.Name(), object: new(objmeta.Attributes)})
}

// objectOf returns the attributes of the accessed object. A missing object has no ACL and no tags.
func (c *Checker) objectOf(q *access) *objmeta.Attributes {
	if q.object != nil {
		return q.object
	}
	q.object, q.provisional = new(objmeta.Attributes), true
	if c.catalog.IsExport(q.name.Bucket) { // The files of an export have no ACL and no tags.
		return q.object
	}
	switch info, err := c.catalog.LookUp(c.req.Context(), q.name, q.version); {
	case err == nil:
		q.object = objmeta.Of(&info)
	case foci.KindOf(err) != foci.NotFound && s3err.Of(err).Status != http.StatusBadRequest:
		q.err = err // The handler reports a missing object or a malformed name to an authorized client.
	}
	return q.object
}
