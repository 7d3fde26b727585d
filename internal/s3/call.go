package s3

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3op"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/sigv4"
)

// call is the state of one S3 request.
type call struct {
	*Server
	w      *limit.Writer
	body   *limit.Body   // body is the Body of r.
	r      *http.Request // r is a copy of the received request that handlers may modify.
	sent   *http.Request // sent is the request as received, which the signature covers.
	id     string
	query  url.Values
	origin origin

	bucket, key string // empty if the request names none
	op          *s3op.Operation
	claim       *sigv4.Claim
	client      *account.Client

	sse encryption

	// provisional lists the allowed accesses that depend on an object; see [call.confirm].
	provisional []*access
	// newTags holds the encoded tags of a copy or of PutObjectTagging, once they are known.
	newTags *string
	// uploadEnded reports whether the request was authorized on the basis that its upload does not exist.
	uploadEnded bool
	// lock is the lock that a write gives to its new version.
	lock client.ObjectLock
	// lockFields holds the body of PutObjectRetention or PutObjectLegalHold as headers, once it is read.
	lockFields http.Header
	// auditDetail holds the parameters that the request's line in the audit log shows, or nil.
	auditDetail any

	// placeholder is the algorithm of a checksum that dropPlaceholderChecksum has removed.
	placeholder checksum.Algorithm
	// committed reports whether a long copy has already sent the status and the XML declaration;
	// see [call.keepAlive].
	committed bool
	// verified reports whether the request has a valid signature. refused reports whether authentication or
	// authorization has failed. The audit log uses both.
	verified, refused bool
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.cfg.Begin != nil {
		r = s.cfg.Begin(r)
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	if r.ContentLength == 0 && r.Header.Get("Expect") != "" {
		// Package http sends 100 Continue only if there is a body. Without it, botocore misparses
		// the response to its next request and waits for that response to end.
		w.WriteHeader(http.StatusContinue)
	}
	// Replace the Body only in a copy of r. If package http does not see its own Body in r, it does
	// not know that the client awaits 100 Continue, and it waits for the body before it sends a
	// refusal.
	c := &call{Server: s, r: r.WithContext(r.Context()), sent: r, id: strings.ToUpper(hex.EncodeToString(id[:]))}
	c.body = limit.NewBody(w, r, cmp.Or(s.cfg.stallTimeout, limit.StallTimeout))
	c.r.Body, c.w = c.body, limit.NewWriter(w, r, c.body)
	began := time.Now()
	w.Header().Set("X-Amz-Request-Id", c.id)
	w.Header().Set("Server", "Foci")
	err := c.serve()
	c.audit(err)
	if err != nil {
		c.fail(err)
	}
	if s.cfg.Answered != nil {
		s.cfg.Answered(r.Context(), c.operation(), cmp.Or(c.w.Status, http.StatusOK), began)
	}
	c.w.Finish()
}

// operation returns the S3 name of the operation, or "unknown".
func (c *call) operation() string {
	if c.op == nil {
		return "unknown"
	}
	return c.op.Name
}

// serve routes, authenticates and authorizes the request, and then runs its handler.
func (c *call) serve() error {
	if err := c.findOrigin(); err != nil {
		return err
	}
	query, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil || !strings.HasPrefix(c.r.URL.Path, "/") {
		return s3err.InvalidURI
	}
	c.query = query
	level := c.locate()
	if c.r.Method == http.MethodOptions {
		return c.preflight()
	}
	if origin := c.r.Header.Get("Origin"); origin != "" {
		c.addCORSHeaders(origin)
	}
	if err := c.route(level); err != nil {
		return err
	}
	if !c.cfg.Ready() {
		return s3err.ServiceUnavailable.With("this node has no layout yet")
	}
	if c.op.Name == "PostObject" {
		// The signature is in the body, so the form is admitted only after its fields are read.
		if err := c.budget.CheckUpload(c.r.ContentLength); err != nil {
			return err
		}
		return c.postObject()
	}
	if err := c.authenticate(); err != nil {
		c.refused = true
		return err
	}
	h, ok := handlers[c.op.Name]
	if !ok {
		h = handler{rights.Write, (*call).notImplemented}
	}
	if err := c.authorize(h.right); err != nil {
		c.refused = true
		return err
	}
	if err := c.refuseFileSystem(); err != nil {
		return err
	}
	if err := c.checkFields(); err != nil {
		return err
	}
	if c.mayReadDocument() {
		release, err := c.budget.Document(c.r.Context(), c.body)
		if err != nil {
			return err
		}
		defer release()
	}
	return h.run(c)
}

// mayReadDocument reports whether the operation may decode its body as XML or JSON.
func (c *call) mayReadDocument() bool {
	switch c.op.Name {
	case "PutObject", "UploadPart", "CopyObject", "UploadPartCopy": // These are admitted by the size of their content.
		return false
	}
	return c.r.Method == http.MethodPut || c.r.Method == http.MethodPost
}

func (c *call) notImplemented() error {
	if c.bucket != "" {
		if err := c.requireBucket(c.bucket); err != nil {
			return err
		}
	}
	return s3err.NotImplemented(c.op.Name)
}

// locate extracts the bucket and the key from the request's path and host.
func (c *call) locate() s3op.Level {
	path := c.r.URL.Path[1:]
	if bucket, ok := c.hostBucket(); ok {
		c.bucket, c.key = bucket, path
	} else {
		c.bucket, c.key, _ = strings.Cut(path, "/")
	}
	switch {
	case c.key != "":
		return s3op.Object
	case c.bucket != "":
		return s3op.Bucket
	}
	return s3op.Service
}

// hostBucket returns the bucket that the Host header names, if the request is virtual-hosted.
func (c *call) hostBucket() (string, bool) {
	return sharelink.BucketOfHost(c.r.Host, c.cfg.Domain)
}

// parseClaim returns the request's unverified signature, or nil if the request is not signed.
func (c *call) parseClaim() (*sigv4.Claim, error) {
	if c.cfg.DisableSignatureV2 || !sigv4.IsV2(c.r.Header, c.query) {
		return sigv4.Parse(c.r, c.query, c.cfg.Now())
	}
	bucket, hosted := c.hostBucket()
	if hosted && bucket == "" {
		return nil, s3err.InvalidBucketName // The signature would be that of a path-style request.
	}
	return sigv4.ParseV2(c.r, c.query, bucket, c.cfg.Now())
}

// authenticate verifies the request's signature and sets c.client.
func (c *call) authenticate() (err error) {
	if c.claim, err = c.parseClaim(); err != nil {
		return err
	}
	if c.claim == nil {
		return c.anonymous()
	}
	if account.IsLink(c.claim.AccessKey) {
		err = c.findLink()
	} else {
		err = c.find(c.claim.AccessKey)
	}
	if err != nil {
		return err
	}
	if err := c.claim.Verify(c.sent, c.client.Secrets); err != nil {
		return err
	}
	c.verified = true
	c.r.Header = c.claim.JoinSignedHeaders(c.r.Header)
	if err := c.checkRevoked(); err != nil {
		return err
	}
	if owner := c.r.Header.Get("X-Amz-Expected-Bucket-Owner"); owner != "" && owner != ownerID {
		return s3err.AccessDenied
	}
	if c.op.Level == s3op.Bucket && c.op.Method == http.MethodPut && c.op.Name != "CreateBucket" && c.claim.Streams() {
		return s3err.InvalidRequest.With("The value of x-amz-content-sha256 header is invalid.")
	}
	return nil
}

// find looks up the client that owns an access key.
func (c *call) find(access string) (err error) {
	c.client, err = c.cfg.Clients.Find(c.r.Context(), access, c.cfg.Now())
	if foci.KindOf(err) == foci.Denied {
		return s3err.InvalidAccessKey.Because(err)
	}
	if errors.Is(err, account.ErrKeyLost) {
		return s3err.ServiceUnavailable.With("%s", err.Error())
	}
	return err
}

// anonymous sets up an unsigned request, which a policy or ACL may allow.
func (c *call) anonymous() (err error) {
	c.client = new(account.Client)
	for parameter := range c.query {
		if strings.HasPrefix(parameter, "response-") {
			return s3err.InvalidRequest.With("Request specific response headers cannot be used for anonymous GET requests.")
		}
	}
	c.claim, err = sigv4.Anonymous(c.r)
	return err
}

// name returns the name of the object that the request addresses.
func (c *call) name() foci.Name { return foci.Name{Bucket: c.bucket, Key: c.key} }

// base returns the scheme and host by which the client reached this server.
func (c *call) base() string {
	if c.secure() {
		return "https://" + c.r.Host
	}
	return "http://" + c.r.Host
}

// fail logs err and sends it as an S3 error response.
func (c *call) fail(err error) {
	f := s3err.Of(err)
	err = loggable(err, f)
	c.cfg.Log.Debug("s3", "id", c.id, "client", c.clientAddr(), "method", c.r.Method, "path", c.r.URL.Path, "err", err)
	if f.Status == http.StatusServiceUnavailable {
		c.w.Header().Set("Retry-After", "1")
	}
	// A refusal by admission control is routine, and a warning for each would flood the log.
	if f.Status >= http.StatusInternalServerError && f.Status != http.StatusNotImplemented && f != s3err.SlowDown {
		c.cfg.Log.Warn("an S3 request failed", "id", c.id, "client", c.clientAddr(), "method", c.r.Method, "path", foci.Clip(c.r.URL.Path), "err", err)
	}
	if f.Status == http.StatusNotModified {
		c.w.WriteHeader(f.Status)
		return
	}
	_ = c.answer(f.Status, &s3xml.Error{Code: f.Code, Message: f.Msg, Details: c.details(f), Resource: c.r.URL.Path, RequestID: c.id})
}

// answer sends an XML document.
func (c *call) answer(status int, v any) error {
	body, err := xml.Marshal(v)
	if err != nil {
		return s3err.Internal.Because(err)
	}
	if c.committed {
		c.w.Status = status    // Metrics count the outcome, not the early 200.
		_, _ = c.w.Write(body) // This fails only if the client is gone.
		return nil
	}
	h := c.w.Header()
	h.Set("Content-Type", "application/xml")
	h.Del("Content-Length")
	if c.r.Method != http.MethodHead {
		h.Set("Content-Length", strconv.Itoa(len(xml.Header)+len(body)))
	}
	c.w.WriteHeader(status)
	if c.r.Method != http.MethodHead {
		_, _ = c.w.Write([]byte(xml.Header)) // This fails only if the client has disconnected.
		_, _ = c.w.Write(body)
	}
	return nil
}

// ownerID is the owner ID that is reported for all buckets and objects.
const ownerID = "foci"

var owner = s3xml.Owner{ID: ownerID, DisplayName: ownerID}
