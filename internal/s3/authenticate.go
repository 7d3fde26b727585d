package s3

import (
	"errors"
	"net/http"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// parseClaim returns the request's unverified signature, or nil if the request is not signed.
func (c *call) parseClaim() (*sigv4.Claim, error) {
	if c.server.cfg.DisableSignatureV2 || !sigv4.IsV2(c.req.HTTP.Header, c.req.Query) {
		return sigv4.Parse(c.req.HTTP, c.req.Query, c.req.Now())
	}
	bucket, hosted := c.hostBucket()
	if hosted && bucket == "" {
		return nil, s3err.InvalidBucketName // With an empty bucket, the signature would be verified as if the request were path-style.
	}
	return sigv4.ParseV2(c.req.HTTP, c.req.Query, bucket, c.req.Now())
}

// authenticate verifies the request's signature and identifies the client.
func (c *call) authenticate() (err error) {
	if c.req.Claim, err = c.parseClaim(); err != nil {
		return err
	}
	c.preload()
	if c.req.Claim == nil {
		return c.anonymous()
	}
	if account.IsLink(c.req.Claim.AccessKey) {
		err = c.findLink()
	} else {
		err = c.find(c.req.Claim)
	}
	if err != nil {
		return err
	}
	if err := c.req.Claim.Verify(c.req.Sent, c.req.Client.Secrets); err != nil {
		return err
	}
	if err := c.req.Claim.CheckCoverage(c.req.Op, c.req.HTTP.Header); err != nil {
		return err
	}
	c.req.HTTP.Header = c.req.Claim.JoinSignedHeaders(c.req.HTTP.Header)
	if err := c.admit(); err != nil {
		return err
	}
	if owner := c.req.HTTP.Header.Get("X-Amz-Expected-Bucket-Owner"); owner != "" && !iam.IsOwner(owner) {
		return s3err.AccessDenied
	}
	if c.req.Op.Level == s3op.Bucket && c.req.Op.Method == http.MethodPut && c.req.Op.Name != "CreateBucket" && c.req.Claim.Streams() {
		return s3err.InvalidRequest.With("The value of x-amz-content-sha256 header is invalid.")
	}
	return nil
}

// authenticateSTS is like [call.authenticate] for an STS call with the given body.
func (c *call) authenticateSTS(body []byte) (err error) {
	if c.req.Claim, err = sigv4.ParseSTS(c.req.Sent, c.req.Query, body, c.req.Now()); err != nil {
		return err
	}
	if c.req.Claim == nil {
		return s3err.MissingSignature
	}
	if err := c.find(c.req.Claim); err != nil {
		return err
	}
	signer, err := c.req.Client.Signer(func(s *sigv4.Secrets) error { return c.req.Claim.Verify(c.req.Sent, s) })
	if err != nil {
		return err
	}
	c.req.Client = signer
	return c.admit()
}

// errNeedlessToken uses AWS's error message, because some programs compare it. The remedy is in a separate detail
// element.
var errNeedlessToken = s3err.InvalidToken.About("Reason",
	"The request has a session token, but its access key is not temporary. Unset AWS_SESSION_TOKEN, or use the access key that came with the token.")

// find looks up the client that owns the access key in an unverified signature.
func (c *call) find(claim *sigv4.Claim) (err error) {
	clients, temporary := c.server.cfg.Clients, account.IsSession(claim.AccessKey)
	if temporary {
		c.req.AccessKey = claim.AccessKey
	}
	switch {
	case temporary && claim.Token == "":
		return s3err.InvalidAccessKey.With("The access key is temporary, but the request has no session token. Set AWS_SESSION_TOKEN.")
	case temporary:
		c.req.Client, err = clients.FindSession(c.req.Context(), claim.AccessKey, claim.Token, c.req.Now())
	case claim.Token != "":
		return errNeedlessToken
	default:
		c.req.Client, err = clients.Find(c.req.Context(), claim.AccessKey, c.req.Now())
	}
	switch {
	case err == nil:
		c.req.AccessKey = claim.AccessKey
	case errors.Is(err, account.ErrExpired) && temporary:
		return s3err.ExpiredToken.Because(err)
	case errors.Is(err, account.ErrBadToken):
		return s3err.InvalidToken.Because(err)
	case errors.Is(err, account.ErrExpired), errors.Is(err, account.ErrRevoked):
		c.req.AccessKey = claim.AccessKey
		return s3err.InvalidAccessKey.With("%s", err.Error()).Explained(err.Error())
	case foci.KindOf(err) == foci.Denied:
		return s3err.InvalidAccessKey.Because(err)
	case errors.Is(err, account.ErrKeyLost):
		return s3err.ServiceUnavailable.With("%s", err.Error())
	}
	return err
}

// anonymous sets up an unsigned request, which a policy or ACL may allow.
func (c *call) anonymous() (err error) {
	c.req.Client = new(account.Client)
	for parameter := range c.req.Query {
		if strings.HasPrefix(parameter, "response-") {
			return s3err.InvalidRequest.With("Request specific response headers cannot be used for anonymous GET requests.")
		}
	}
	c.req.Claim, err = sigv4.Anonymous(c.req.HTTP)
	return err
}

// findLink sets the client for a request with the access key of a share link.
func (c *call) findLink() (err error) {
	if c.req.Claim.Token != "" {
		return errNeedlessToken
	}
	if !c.req.Claim.Presigned || c.req.Claim.Version2 || c.req.Op.Name != "GetObject" {
		return s3err.AccessDenied.With("A share link allows only a GET request for its object.")
	}
	if c.req.Client, err = c.server.cfg.Clients.FindLink(c.req.Claim.AccessKey, c.req.Name(), c.req.Query.Get("versionId"), c.req.Now()); err != nil {
		return s3err.InvalidAccessKey.Because(err)
	}
	return nil
}

// admit records that the client has proven its identity. It fails if the client, or the owner of a link, has
// lost access.
func (c *call) admit() error {
	c.req.Verified = true
	if c.req.Client.Link == nil {
		if err := c.server.cfg.Denied(c.req.Client.Principal()); err != nil {
			return s3err.AccessDenied.Because(err)
		}
		c.server.cfg.Clients.NoteUse(c.req.Client, c.req.Now())
		return nil
	}
	if c.server.cfg.Revoked == nil {
		return s3err.AccessDenied.With("This gateway does not accept share links.")
	}
	if err := c.server.cfg.Revoked(*c.req.Client.Link); err != nil {
		return s3err.AccessDenied.With("The credential that created this link has been revoked.").Because(err)
	}
	return nil
}
