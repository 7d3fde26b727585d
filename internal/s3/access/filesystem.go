package access

import (
	"errors"
	"strings"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The objects of a file system hold the content of all its files. A client that can read those objects bypasses every
// export's restrictions: its directory, its user's permissions and its Deny statements. Wildcards therefore do not
// cover a file system's bucket: the client needs the admin right, or a grant that names the bucket.

// exposesFileSystem reports whether an access reads or lists the objects of a file system, or could grant such access.
func (c *Checker) exposesFileSystem(q *access) bool {
	if q.implied || q.forSummary || !c.catalog.IsFileSystem(q.name.Bucket) {
		return false
	}
	return q.name.Key != "" && q.right == rights.Read || strings.HasPrefix(q.call, "ListObject") || passedOn[q.call] != nil
}

// isGrantedByName reports whether the client's rights or policies still allow an access if wildcards are ignored.
func (c *Checker) isGrantedByName(q *access, r *iam.Request) bool {
	client := c.req.Client
	if client.Rights.Allows(rights.Admin, "") || client.HasNamedRight(q.right, q.name.Bucket) {
		return true
	}
	if !client.Policies.AllowsByName(r) {
		return false
	}
	if passedOn[q.call] == nil {
		return true
	}
	// The client must not delegate a read that only a wildcard allows.
	read := *r
	read.Action, read.Resource = iam.Action("GetObject", false), q.name.Bucket+"/*"
	return client.HasNamedRight(rights.Read, q.name.Bucket) || client.Policies.AllowsByName(&read)
}

// decideWithoutWildcards decides an access to a file system when only a wildcard in the client's own grants allows that
// access. The bucket's policy and ACL count as naming the bucket, so they can still allow the access.
func (c *Checker) decideWithoutWildcards(q *access, r *iam.Request) error {
	q.why = cause{source: ByDefault}
	err := c.decideInBucket(q, r, false)
	if !errors.Is(err, s3err.AccessDenied) || q.why.source != ByDefault {
		return err
	}
	q.why.source = ByGateway
	return s3err.AccessDenied.With("Bucket %[1]s holds the internal objects of a file system, which wildcards do not cover. "+
		"To reach the files, use foci mount %[1]s DIR or an export. To read the objects, ask for a right or a policy that names the bucket.", q.name.Bucket)
}
