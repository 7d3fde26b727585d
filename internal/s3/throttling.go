package s3

// throttle charges an authorized request to the rate limits, or fails with SlowDown. The handlers find the pass in the
// request's body, and [Server.ServeHTTP] ends it. Only the first successful call for a request charges anything.
func (c *call) throttle() (err error) {
	if c.req.Body.Pass != nil {
		return nil
	}
	c.req.Body.Pass, err = c.server.throttle.Admit(c.req.Context(), c.req.Client, c.req.Bucket)
	if err == nil && c.transfersContent() {
		err = c.req.Body.Pass.Await()
	}
	if err != nil {
		c.req.Refused = true // A flood of refused changes must not fill the audit log.
	}
	return err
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
