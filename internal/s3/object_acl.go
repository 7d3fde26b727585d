package s3

import (
	"strings"

	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3err"
)

const aclHeader = "X-Amz-Acl"

// checkObjectACL validates the ACL headers of a new object. Objects have no ACLs of their own, so
// only an ACL that asks for a private object is accepted, subject to checkPrivate.
func (c *call) checkObjectACL() error {
	for name := range c.r.Header {
		if strings.HasPrefix(name, "X-Amz-Grant-") {
			return s3err.ACLNotSupported
		}
	}
	switch name := c.r.Header.Get(aclHeader); name {
	case "", "private", "bucket-owner-full-control", "bucket-owner-read":
		return c.checkPrivate(name)
	}
	return s3err.ACLNotSupported
}

// checkPrivate fails if a client asked for a canned ACL that keeps an object private, and the bucket's
// ACL would let others read the object. A bucket policy that lets others read does not cause a
// failure, because such a policy also overrides a private ACL in AWS.
func (c *call) checkPrivate(name string) error {
	if name == "" {
		return nil
	}
	acl, err := c.bucketACL(c.bucket)
	reader := acl.OtherReader(c.client.Name)
	if err != nil || reader == "" {
		return err
	}
	if reader == iam.AllUsers {
		reader = "everybody"
	}
	return s3err.ACLNotSupported.With("The ACL %s cannot be applied: objects have no ACLs, and the bucket's ACL lets %s read every object. "+
		"Send no ACL, or make the bucket's ACL private.", name, reader)
}

// requestedACL returns the canned ACL of the request, or "". The parts and the completion of
// a multipart upload have the ACL of the request that created the upload.
func (c *call) requestedACL() string {
	switch c.op.Name {
	case "UploadPart", "UploadPartCopy", "CompleteMultipartUpload":
		u, err := c.uploads().Find(c.r.Context(), c.name(), c.query.Get("uploadId"))
		if err != nil {
			return "" // the handler looks the upload up again and reports the error
		}
		return u.ACL
	}
	return c.r.Header.Get(aclHeader)
}
