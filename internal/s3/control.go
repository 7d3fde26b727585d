package s3

import (
	"encoding/xml"
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// errControl refuses every call of the S3 Control API. Terraform's AWS provider tries that API first for a bucket's
// tags. The provider falls back to the ordinary S3 calls after MethodNotAllowed, but not after NotImplemented.
var errControl = s3err.MethodNotAllowed.With("The S3 Control API is not supported. For a bucket's tags, use GetBucketTagging and PutBucketTagging.")

// isControlCall reports whether a request is for the S3 Control API. The header, which may be empty, distinguishes such
// a request from a request for a bucket whose name equals the API's version.
func isControlCall(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/v20180820/") && r.Header["X-Amz-Account-Id"] != nil
}

// controlError is an error response of S3 Control, whose clients cannot parse the errors of S3.
type controlError struct {
	XMLName   xml.Name `xml:"ErrorResponse"`
	Code      string   `xml:"Error>Code"`
	Message   string   `xml:"Error>Message"`
	RequestID string   `xml:"RequestId"`
}

// refuseControl responds to a call of S3 Control.
func (c *call) refuseControl() error {
	f := c.req.NoteFailure(errControl)
	return c.req.SendXML(f.Status, &controlError{Code: f.Code, Message: f.Msg, RequestID: c.req.ID})
}
