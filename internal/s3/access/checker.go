// Package access authorizes an authenticated S3 request. It combines the access key's rights, the identity policies, the
// bucket policy, the ACLs, and the restrictions of a share link, a named key or a session. Package iam evaluates the policies and ACLs.
//
// Some facts are unknown when a request arrives, so authorization has up to four steps:
//
//  1. The gateway calls [Checker.Authorize] before the handler runs.
//  2. A handler that learns tags, a lock or a region from the body or from the source of a copy calls
//     [Checker.AuthorizeTags], [Checker.AuthorizeLock] or [Checker.AuthorizeLocation].
//  3. A handler that accesses another object, or has a side effect, calls [Checker.May],
//     [Checker.MayOnNewObject] or [Checker.NotDeniedOn].
//  4. A handler that has read an object calls [Checker.Confirm] before it sends or changes anything. Package
//     lookup does this for its callers.
//
// A handler whose change may weaken the bucket passes the [Checker] to package catalog, as the editor.
//
// [Authorizer] makes and explains the same decisions for callers that have no S3 request.
package access

import (
	"context"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/request"
)

// Uploads looks up multipart uploads. A policy can test the headers of the request that created an upload.
type Uploads interface {
	// Find fails with NoSuchUpload if the upload is not open.
	Find(ctx context.Context, n foci.Name, id string) (*upload.Upload, error)
}

// Checker makes the access decisions of one request.
type Checker struct {
	req     *request.Request
	catalog *catalog.Catalog
	uploads Uploads

	// provisional lists the allowed accesses that depend on an object; see [Checker.Confirm].
	provisional []*access
	// newTags holds the encoded tags of a copy or of PutObjectTagging, once they are known.
	newTags *string
	// lockFields holds the body of PutObjectRetention or PutObjectLegalHold as headers, once it is read.
	lockFields http.Header
	// location holds the region in the body of CreateBucket, once it is read.
	location *string
	// queried names the operation that a [Query] asks about, which can differ from req.Op. It is empty for a real request.
	queried     string
	uploadEnded bool
	// earlier is set only when a past request is authorized again. It holds that request's [Checker.Conditions].
	earlier map[string]string
}

// NewChecker returns the checker of a request.
func NewChecker(r *request.Request, buckets *catalog.Catalog, uploads Uploads) Checker {
	return Checker{req: r, catalog: buckets, uploads: uploads}
}

// UploadEnded reports whether the request was authorized under the assumption that its multipart upload does not exist.
func (c *Checker) UploadEnded() bool { return c.uploadEnded }
