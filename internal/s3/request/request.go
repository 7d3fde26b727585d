// Package request is the HTTP side of one S3 request. It finds the operation, parses parameters, verifies the
// body, sends the response and writes the audit log. It has no access to the cluster.
//
// [Request.KeepAlive] runs one goroutine. The package has no locks.
package request

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// Request is an S3 request and its response.
type Request struct {
	W    *limit.Writer
	Body *limit.Body   // Body is the body of HTTP.
	HTTP *http.Request // HTTP is a copy of the received request that handlers may modify.
	Sent *http.Request // Sent is the unmodified request as the client sent it, which the signature covers.
	ID   string

	// The gateway sets the following fields before it calls a handler.
	Now         func() time.Time
	Log         *slog.Logger
	AuditLog    *audit.Log // AuditLog may be nil.
	Query       url.Values
	Origin      Origin
	Bucket, Key string // Bucket and Key are empty if the request names none.
	Op          *s3op.Operation
	Claim       *sigv4.Claim
	FormClaim   *sigv4.Claim // FormClaim is the signature of a form upload, which has no Claim.
	Client      *account.Client

	// AccessKey is the access key that the request claims, for the audit log. It is empty for an unknown permanent key,
	// because that text could contain a secret that was entered in the wrong field.
	AccessKey string
	// AuditDetail holds the parameters that the request's line in the audit log shows, or nil.
	AuditDetail any
	// Proven names the requester in the audit log if Client is nil.
	Proven Proven
	// Verified reports whether the request has a valid signature. Refused reports whether authentication or
	// authorization has failed. The audit log uses both.
	Verified, Refused bool
	// Watched reports whether the command "foci requests" was running when the request began. A denial then gets an
	// explanation.
	Watched bool

	// Deletions holds the results of a DeleteObjects request, for the access log.
	Deletions []Deletion

	// ctx replaces the context of HTTP after [Request.AttributeWrites].
	ctx context.Context
	// committed reports whether a long copy has already sent the status and the XML declaration;
	// see [Request.KeepAlive].
	committed bool
	// placeholder is the algorithm of a checksum that dropPlaceholderChecksum has removed.
	placeholder checksum.Algorithm
}

// Deletion is the result for one key of a DeleteObjects request.
type Deletion struct {
	Key, VersionID string
	Fault          *s3err.Fault // Fault is nil after a success.
}

// New wraps a received request and gives it an ID. Reading the body fails if the client stalls for [limit.StallTimeout].
func New(w http.ResponseWriter, sent *http.Request) Request {
	// Replace the Body only in a copy of the request. If package http does not see its own Body, it does
	// not know that the client awaits 100 Continue, and it waits for the body before it sends a
	// refusal.
	r := Request{HTTP: sent.WithContext(sent.Context()), Sent: sent, ID: NewID()}
	r.Body = limit.NewBody(w, sent, limit.StallTimeout)
	r.HTTP.Body, r.W = r.Body, limit.NewWriter(&spellingWriter{w, http.Header{}}, sent, r.Body)
	return r
}

// NewID returns a random request ID.
func NewID() string {
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	return strings.ToUpper(hex.EncodeToString(id[:]))
}

// Context returns the request's context.
func (r *Request) Context() context.Context {
	if r.ctx != nil {
		return r.ctx
	}
	return r.HTTP.Context()
}

// AttributeWrites makes the writes that use [Request.Context] record the authenticated client as their writer.
func (r *Request) AttributeWrites() {
	r.ctx = peer.WithWriter(r.HTTP.Context(), r.Client.Writer(foci.ViaS3))
}

// Operation returns the S3 name of the operation, or "unknown".
func (r *Request) Operation() string {
	if r.Op == nil {
		return "unknown"
	}
	return r.Op.Name
}

// Name returns the name of the object that the request addresses.
func (r *Request) Name() foci.Name { return foci.Name{Bucket: r.Bucket, Key: r.Key} }

// BaseURL returns the scheme and host by which the client reached this server.
func (r *Request) BaseURL() string {
	if r.Secure() {
		return "https://" + r.HTTP.Host
	}
	return "http://" + r.HTTP.Host
}

// VersionID returns the versionId parameter, or "" for the current version.
func (r *Request) VersionID() (string, error) {
	id := r.Query.Get("versionId")
	if id == "" && r.Query.Has("versionId") {
		return "", s3err.Argument("versionId", "", "Version id cannot be the empty string")
	}
	return id, nil
}
