package s3

import (
	"net/http"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
)

// throttle charges an authorized request to the rate limits, or fails with SlowDown. The handlers find the pass in the
// request's body, and [Server.ServeHTTP] ends the pass. Only the first successful call for a request charges anything.
func (c *call) throttle() (err error) {
	if c.req.Body.Pass != nil {
		return nil
	}
	c.req.Body.Pass, err = c.server.throttle.AdmitCopy(c.req.Context(), c.req.Client, c.req.Bucket, c.sourceBucket())
	if err == nil && c.transfersContent() {
		err = c.req.Body.Pass.Await()
	}
	if err != nil {
		c.req.Refused = true // A flood of refused changes must not fill the audit log.
	}
	return err
}

// sourceBucket returns the other bucket from which a copy reads, or "". It returns "" for a source that the client may
// not read, so that an unauthorized client cannot use up that bucket's allowance. The handler refuses such a copy.
func (c *call) sourceBucket() string {
	if c.req.Op.Name != "CopyObject" && c.req.Op.Name != "UploadPartCopy" {
		return ""
	}
	n, id, err := request.ParseSource(c.req.HTTP.Header.Get(request.CopySourceHeader))
	if err != nil || n.Bucket == c.req.Bucket || c.access.May(rights.Read, "GetObject", id, n.Bucket, n.Key) != nil {
		return ""
	}
	return n.Bucket
}

// endPass ends the request's use of the rate limits. A response with a website's error document counts as a success,
// regardless of its status, so the request's charge is not refunded.
func (c *call) endPass() {
	status := c.req.W.Status
	if c.site != nil && c.site.SentErrorDocument {
		status = http.StatusOK
	}
	c.req.Body.Pass.Done(status)
}

// throttleUnlessDeferred is [call.throttle], except for DeleteObjects. That handler authorizes each key, and calls
// throttle once it has found a key that the client may delete.
func (c *call) throttleUnlessDeferred() error {
	if c.req.Op.Name == "DeleteObjects" {
		return nil
	}
	return c.throttle()
}

func (c *call) transfersContent() bool {
	switch c.req.Op.Name {
	case "GetObject", "PutObject", "PostObject", "UploadPart", "CopyObject", "UploadPartCopy":
		return true
	}
	return false
}
