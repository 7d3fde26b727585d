package s3

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sts"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = withoutConsoleCookies(r)
	if s.cfg.Begin != nil {
		r = s.cfg.Begin(r)
	}
	if r.ContentLength == 0 && r.Header.Get("Expect") != "" {
		// Package http sends 100 Continue only if there is a body. Without a 100 Continue, botocore misparses the
		// response to its next request and waits for that response to end.
		w.WriteHeader(http.StatusContinue)
	}
	c := s.newCall(request.New(w, r))
	began := time.Now()
	c.req.Watched = s.watchers.Watched()
	defer c.endPass()
	id := []string{c.req.ID} // AWS sends two IDs with every response. Foci needs only one to find a request.
	c.req.W.Header()["X-Amz-Request-Id"], c.req.W.Header()["X-Amz-Id-2"] = id, id
	c.req.W.Header().Set("Server", "Foci")
	err := c.serve()
	if err != nil && c.redirectBrowser(err) {
		err = nil
	}
	c.preloads.Wait()
	c.req.Audit(err)
	if err != nil && c.isSTS {
		sts.Fail(&c.req, err)
	} else if err != nil && c.site != nil {
		c.site.Fail(err)
	} else if err != nil {
		c.req.Fail(err)
	}
	if c.req.W.Status == 0 {
		c.req.W.WriteHeader(http.StatusOK) // The implicit response of package http would lack the handler's headers.
	}
	if !c.isHealthCheck { // Probes would fill the logs, and their failures would count as errors of the gateway.
		c.record(r.Context(), began, err)
	}
	c.req.W.Finish()
}

// record adds a finished request to the metrics, the access log and the live trace.
func (c *call) record(ctx context.Context, began time.Time, err error) {
	if answered := c.server.cfg.Answered; answered != nil {
		answered(ctx, c.req.Operation(), c.req.W.Status, began)
	}
	c.logAccess(began, err)
	c.countTraffic()
	c.tellWatchers(began, err)
}

// serve responds to a health check or to an S3 request.
func (c *call) serve() error {
	if check := c.healthCheck(); check != nil {
		return c.serveHealth(check)
	}
	return c.serveS3()
}

// serveS3 passes the request to a website or to the S3 API, according to its host.
func (c *call) serveS3() error {
	if c.req.Sent.TLS == nil && c.server.RequiresHTTPS() {
		if !c.server.cfg.Ready() { // The layout has not arrived yet and may allow plain HTTP, so the client should try again.
			return errNoLayout
		}
		return errPlainHTTP
	}
	if err := c.req.FindOrigin(c.server.cfg.TrustedProxies, c.server.cfg.NoteHidingProxy); err != nil {
		return err
	}
	if bucket, ok := c.server.cfg.sites().Bucket(c.req.HTTP.Host); ok {
		return c.serveSite(bucket)
	}
	return c.serveAPI()
}

// serveAPI routes and authenticates the request, and then serves its operation.
func (c *call) serveAPI() error {
	query, err := url.ParseQuery(c.req.HTTP.URL.RawQuery)
	if err != nil || !strings.HasPrefix(c.req.HTTP.URL.Path, "/") {
		return s3err.InvalidURI
	}
	c.req.Query = query
	if isControlCall(c.req.HTTP) {
		return c.refuseControl()
	}
	level := c.locate()
	if c.isSTS = level == s3op.Service && sts.IsCall(c.req.HTTP, query); c.isSTS {
		return c.serveSTS()
	}
	if c.req.HTTP.Method == http.MethodOptions {
		return bucketCORS(c).Preflight()
	}
	if origin := c.req.HTTP.Header.Get("Origin"); origin != "" {
		bucketCORS(c).AddHeaders(origin)
	}
	routeErr := c.req.Route(level) // The logs name the operation even if the host is refused.
	if err := cmp.Or(c.checkHost(), routeErr); err != nil {
		return err
	}
	if !c.server.cfg.Ready() {
		return errNoLayout
	}
	if c.req.Op.Name == "PostObject" {
		// The signature is in the body, so admission control runs only after the form's fields are read.
		if err := c.server.budget.CheckUpload(c.req.HTTP.ContentLength); err != nil {
			return err
		}
		return c.postObject()
	}
	if err := c.authenticate(); err != nil {
		c.req.Refused = true
		return err
	}
	return c.serveOperation()
}

// serveOperation authorizes an authenticated request, and then runs its handler.
func (c *call) serveOperation() error {
	h, ok := handlers[c.req.Op.Name]
	if !ok {
		h = handler{rights.Write, (*call).notImplemented}
	}
	sourceErr := c.sources.Resolve() // Only an authorized client gets this error.
	if err := c.authorize(h.right); err != nil {
		c.req.Refused = true
		return err
	}
	c.noteVisitor()
	if err := c.throttleUnlessDeferred(); err != nil {
		return err
	}
	if err := c.refuseFileSystem(); err != nil {
		return err
	}
	if err := cmp.Or(c.checkFields(), sourceErr); err != nil {
		return err
	}
	if err := c.requireMigrated(); err != nil {
		return err
	}
	if h.right == rights.Write {
		c.req.AttributeWrites()
	}
	return c.run(h)
}

// requireMigrated applies [catalog.Catalog.RequireBucketMigrated] to the operations that change objects or list
// versions. A read of one version is checked later, when the version is selected, because that version may be the
// source of a copy.
func (c *call) requireMigrated() error {
	switch op := c.req.Op; op.Name {
	case "DeleteObjects", "ListObjectVersions", "PostObject":
	case "UploadPart", "UploadPartCopy", "AbortMultipartUpload":
		return nil
	default:
		if op.Level != s3op.Object || op.Method == http.MethodGet || op.Method == http.MethodHead {
			return nil
		}
	}
	return c.server.catalog.RequireBucketMigrated(c.req.Context(), c.req.Bucket)
}

// run reserves the memory for the request's document, if there is one, and runs the handler.
func (c *call) run(h handler) error {
	if c.mayReadDocument() {
		release, err := c.server.budget.Document(c.req.Context(), c.req.Body)
		if err != nil {
			return err
		}
		defer release()
	}
	return h.run(c)
}

// authorize returns the response to a request that the client may not make, and otherwise nil.
func (c *call) authorize(right rights.Op) error {
	err := c.access.Authorize(right)
	if err != nil && c.finder.ReadsObject() {
		return c.finder.RevealAbsence(c.req.Name(), c.req.Query.Get("versionId"), err)
	}
	return err
}

var errPlainHTTP = s3err.InvalidRequest.With("This port serves HTTPS, but the request used plain HTTP. Change the endpoint to https://, " +
	"and see foci help s3-ca. For a proxy or a trusted network, start the server with --plain-http instead of a certificate.")

var errNoLayout = s3err.ServiceUnavailable.With("this node has no layout yet")

// serveSTS parses and authenticates an STS call, and then runs its handler.
func (c *call) serveSTS() (err error) {
	defer func() { c.req.Refused = err != nil }() // The audit log also records invalid parameters.
	q, err := sts.Read(&c.req)
	if err != nil {
		return err
	}
	if !c.server.cfg.Ready() {
		return errNoLayout
	}
	if q.NeedsSignature() {
		if err := c.authenticateSTS(q.Body); err != nil {
			return sts.SignatureError(err)
		}
	}
	return stsHandlers(c).Serve(q)
}

// mayReadDocument reports whether the operation may decode its body as XML or JSON.
func (c *call) mayReadDocument() bool {
	switch c.req.Op.Name {
	case "PutObject", "UploadPart", "CopyObject", "UploadPartCopy": // For these operations, admission control uses the size of the content.
		return false
	}
	return c.req.HTTP.Method == http.MethodPut || c.req.HTTP.Method == http.MethodPost
}

func (c *call) notImplemented() error {
	if c.req.Bucket != "" {
		if err := c.server.catalog.RequireBucket(c.req.Context(), c.req.Bucket); err != nil {
			return err
		}
	}
	return s3err.NotImplemented(c.req.Op.Name)
}

// locate extracts the bucket and the key from the request's path and host.
func (c *call) locate() s3op.Level {
	path := c.req.HTTP.URL.Path[1:]
	if bucket, ok := c.hostBucket(); ok {
		c.req.Bucket, c.req.Key = bucket, path
	} else {
		c.req.Bucket, c.req.Key, _ = strings.Cut(path, "/")
	}
	switch {
	case c.req.Key != "":
		return s3op.Object
	case c.req.Bucket != "":
		return s3op.Bucket
	}
	return s3op.Service
}

// hostBucket returns the bucket that the Host header names, if the request is virtual-hosted.
func (c *call) hostBucket() (string, bool) {
	return sharelink.BucketOfHost(c.req.HTTP.Host, c.server.cfg.Domain)
}
