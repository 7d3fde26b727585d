package s3

import (
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// checkFields refuses the request fields that the operation's handler would otherwise ignore.
func (c *call) checkFields() error {
	if len(c.req.Key) > foci.MaxKeyLen {
		return s3err.KeyTooLong
	}
	if err := s3op.CheckQuery(c.req.Op, c.req.Query); err != nil {
		return err
	}
	for name, values := range c.req.HTTP.Header {
		if err := c.checkHeader(name, values[0]); err != nil {
			return err
		}
	}
	return nil
}

// conditionalWrites lists the writes that evaluate each conditional header.
var conditionalWrites = map[string][]string{
	"If-Match":                          {"PutObject", "CopyObject", "CompleteMultipartUpload", "DeleteObject"},
	"If-None-Match":                     {"PutObject", "CopyObject", "CompleteMultipartUpload"},
	"If-Unmodified-Since":               nil,
	"X-Amz-If-Match-Size":               {"DeleteObject"},
	"X-Amz-If-Match-Last-Modified-Time": {"DeleteObject"},
	"X-Amz-If-Match-Initiated-Time":     {"AbortMultipartUpload"},
}

// unsupportedClasses lists the storage classes of AWS that need a restore or another type of bucket.
var unsupportedClasses = []string{
	"GLACIER", "DEEP_ARCHIVE", "OUTPOSTS", "SNOW", "EXPRESS_ONEZONE", "FSX_OPENZFS", "FSX_ONTAP", "AWS_BACKUP_WARM", "AWS_BACKUP_LOW_COST_WARM",
}

// checkHeader fails if the operation cannot honor a header. name is in canonical form.
func (c *call) checkHeader(name, value string) error {
	invalid := func(why string) error { return s3err.Argument(strings.ToLower(name), value, "%s", why) }
	reads := c.req.Op.Method == http.MethodGet || c.req.Op.Method == http.MethodHead
	if name == request.CopySourceHeader && value == "" && c.req.Op.Method == http.MethodPut { // The request would store an empty object.
		return invalid("Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
	}
	if value == "" {
		return nil
	}
	if calls, ok := conditionalWrites[name]; ok && !reads && !slices.Contains(calls, c.req.Op.Name) {
		return s3err.Header(name, c.req.Op.Name+" does not evaluate this condition")
	}
	switch {
	case request.IsEncryptionHeader(name):
		return c.sse.CheckHeader(name, value)
	case name == request.CopySourceHeader+"-Range" && c.req.Op.Name != "UploadPartCopy":
		return invalid("Only UploadPartCopy can copy a range.")
	case name == "Content-Range" && c.req.Op.Method == http.MethodPut:
		return s3err.Header(name, "A PUT cannot replace a range of an object")
	case strings.HasPrefix(name, "X-Amz-Object-Lock-Event-Hold"):
		return s3err.NotImplemented("an event hold (" + foci.Clip(strings.ToLower(name)) + ")")
	case name == "X-Amz-Object-Annotation-Directive" && value != "COPY" && value != "EXCLUDE": // No object has annotations.
		return invalid("Unknown annotation directive.")
	case name == "X-Amz-Storage-Class" && !reads && !slices.Contains(request.StorageClasses, value) && !slices.Contains(unsupportedClasses, value):
		return s3err.InvalidStorageClass.About("StorageClassRequested", foci.Clip(value))
	case objlock.IsMisplacedHeader(c.req.Op, name, value):
		return invalid(c.req.Op.Name + " does not accept this header.")
	case (name == objlock.BucketHeader || name == objlock.BypassHeader) && !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false"):
		return invalid("The value must be true or false.")
	case name == "X-Amz-Mfa":
		return s3err.NotImplemented("MFA delete (x-amz-mfa)")
	case name == "X-Amz-Bucket-Namespace" && value != "global":
		return s3err.NotImplemented("the bucket namespace " + foci.Clip(value))
	case name == "X-Amz-Expected-Bucket-Owner" && !iam.IsOwner(value):
		return s3err.AccessDenied
	case name == "X-Amz-Checksum-Mode" && !strings.EqualFold(value, "ENABLED"):
		return invalid("The only checksum mode is ENABLED.")
	case name == "X-Amz-Optional-Object-Attributes" && value != "RestoreStatus":
		return invalid("Invalid attribute name specified.")
	case name == "X-Amz-If-Match-Initiated-Time":
		if _, err := http.ParseTime(value); err != nil {
			return invalid("The initiated time must be an HTTP date.")
		}
	}
	return nil
}
