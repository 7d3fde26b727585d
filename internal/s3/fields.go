package s3

import (
	"encoding/xml"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3op"
)

// checkFields refuses the request fields that the operation's handler would otherwise ignore.
func (c *call) checkFields() error {
	if len(c.key) > foci.MaxKeyLen {
		return s3err.KeyTooLong
	}
	if err := s3op.CheckQuery(c.op, c.query); err != nil {
		return err
	}
	for name, values := range c.r.Header {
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

// storageClasses lists the storage classes that Foci stores as labels.
var storageClasses = []string{"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR"}

// unsupportedClasses lists the storage classes of AWS that need a restore or another type of bucket.
var unsupportedClasses = []string{
	"GLACIER", "DEEP_ARCHIVE", "OUTPOSTS", "SNOW", "EXPRESS_ONEZONE", "FSX_OPENZFS", "FSX_ONTAP", "AWS_BACKUP_WARM", "AWS_BACKUP_LOW_COST_WARM",
}

// checkHeader fails if the operation cannot honor a header. name is in canonical form.
func (c *call) checkHeader(name, value string) error {
	invalid := func(why string) error { return s3err.Argument(strings.ToLower(name), value, "%s", why) }
	reads := c.op.Method == http.MethodGet || c.op.Method == http.MethodHead
	if name == copySource && value == "" && c.op.Method == http.MethodPut { // The request would store an empty object.
		return invalid("Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
	}
	if value == "" {
		return nil
	}
	if calls, ok := conditionalWrites[name]; ok && !reads && !slices.Contains(calls, c.op.Name) {
		return s3err.Header(name, c.op.Name+" does not evaluate this condition")
	}
	switch {
	case isEncryptionHeader(name):
		return c.checkEncryptionHeader(name, value)
	case name == copySource+"-Range" && c.op.Name != "UploadPartCopy":
		return invalid("Only UploadPartCopy can copy a range.")
	case name == "Content-Range" && c.op.Method == http.MethodPut:
		return s3err.Header(name, "A PUT cannot replace a range of an object")
	case strings.HasPrefix(name, "X-Amz-Object-Lock-Event-Hold"):
		return s3err.NotImplemented("an event hold (" + foci.Clip(strings.ToLower(name)) + ")")
	case name == "X-Amz-Object-Annotation-Directive" && value != "COPY" && value != "EXCLUDE": // No object has annotations.
		return invalid("Unknown annotation directive.")
	case name == "X-Amz-Storage-Class" && !reads && !slices.Contains(storageClasses, value) && !slices.Contains(unsupportedClasses, value):
		return s3err.InvalidStorageClass.About("StorageClassRequested", foci.Clip(value))
	case isMisplacedLockHeader(c.op, name, value):
		return invalid(c.op.Name + " does not accept this header.")
	case (name == bucketLockHeader || name == bypassHeader) && !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false"):
		return invalid("The value must be true or false.")
	case name == "X-Amz-Mfa":
		return s3err.NotImplemented("MFA delete (x-amz-mfa)")
	case name == "X-Amz-Bucket-Namespace" && value != "global":
		return s3err.NotImplemented("the bucket namespace " + foci.Clip(value))
	case name == "X-Amz-Expected-Bucket-Owner" && value != ownerID:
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

// formHeaders are the headers that describe a form or its transfer, and not the file in the form. For
// example, browsers send "Cache-Control: max-age=0" with a form.
var formHeaders = []string{"Content-Type", "Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Md5", "Expires"}

// useFormFields turns the fields of a form into the corresponding headers of a PUT. Other fields,
// such as "referer", must not replace the headers that a policy tests.
func (c *call) useFormFields(fields map[string]string) error {
	c.r.Header = c.r.Header.Clone()
	for _, name := range formHeaders {
		c.r.Header.Del(name)
	}
	for name, value := range fields {
		if strings.HasPrefix(name, "x-amz-") && !httpguts.ValidHeaderFieldName(name) {
			return s3err.Argument(name, value, "The form field %.100q is not a valid header name. Use only letters, digits and hyphens.", name)
		}
		if strings.HasPrefix(name, "x-amz-") || strings.HasPrefix(name, "if-") || slices.Contains(formHeaders, http.CanonicalHeaderKey(name)) {
			c.r.Header.Set(name, value)
		}
	}
	return nil
}

// formChecksums returns the checksums that a form's fields announce for its file. h holds the fields.
func formChecksums(h http.Header) (*content, error) {
	expected := &content{md5: h.Get("Content-Md5")}
	if expected.md5 != "" && !validMD5(expected.md5) {
		return nil, s3err.InvalidDigest.About("Content-MD5", expected.md5)
	}
	if err := expected.findSum(h); err != nil {
		return nil, err
	}
	if name := h.Get("X-Amz-Checksum-Algorithm"); name != "" {
		a, ok := checksum.Parse(name)
		if !ok || expected.algorithm != "" && expected.algorithm != a {
			return nil, s3err.InvalidRequest.With("Value for x-amz-checksum-algorithm header is invalid.")
		}
		expected.algorithm = a
	}
	return expected, nil
}

// details returns the extra elements of an error response. Like S3, it names the missing or
// conflicting resource, unless that resource may be the source of a copy.
func (c *call) details(f *s3err.Fault) []s3err.Detail {
	if len(f.Details) > 0 || c.r.Header.Get(copySource) != "" {
		return f.Details
	}
	one := func(name, value string) []s3err.Detail {
		return []s3err.Detail{{XMLName: xml.Name{Local: name}, Value: value}}
	}
	switch f.Code {
	case s3err.NoSuchKey.Code:
		return one("Key", c.key)
	case s3err.NoSuchUpload.Code:
		return one("UploadId", c.query.Get("uploadId"))
	case s3err.NoSuchBucket.Code, s3err.BucketNotEmpty.Code, s3err.BucketOwned.Code, s3err.InvalidBucketName.Code:
		return one("BucketName", c.bucket)
	}
	return nil
}
