package s3

import (
	"io"
	"strings"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// postObject handles a browser form upload (POST policy). The signature is in the form's fields.
func (c *call) postObject() error {
	form, err := c.req.HTTP.MultipartReader()
	if err != nil {
		if strings.HasPrefix(c.req.HTTP.Header.Get("Content-Type"), "multipart/form-data") {
			return s3err.MalformedForm
		}
		return s3err.PreconditionFailed.About("Condition", "Bucket POST must be of the enclosure-type multipart/form-data")
	}
	fields, file, err := request.ReadForm(form)
	if err != nil {
		return err
	}
	if c.server.cfg.DisableSignatureV2 && sigv4.IsFormV2(fields) {
		c.req.Refused = true
		return s3err.UnsupportedSignature
	}
	p, err := sigv4.ParsePolicy(fields, c.req.Bucket, c.req.Now())
	if err != nil {
		c.req.Refused = true
		return err
	}
	if p == nil {
		c.req.Client = new(account.Client)
		return c.acceptForm(file, &sigv4.Policy{Max: -1}, fields)
	}
	if !account.IsSession(p.Claim.AccessKey) {
		p.Claim.Token = "" // For a permanent key, the token is an ordinary form field that the policy may allow.
	}
	if err := c.find(p.Claim); err != nil {
		c.req.Refused = true
		return err
	}
	if err := p.Verify(c.req.Client.Secrets); err != nil {
		return err
	}
	c.req.FormClaim = p.Claim
	if err := c.admit(); err != nil {
		return err
	}
	return c.acceptForm(file, p, fields)
}

// acceptForm authorizes and stores the form of an authenticated or anonymous client.
func (c *call) acceptForm(file io.Reader, p *sigv4.Policy, fields map[string]string) error {
	c.req.Key = fields["key"]
	if err := c.req.AdoptFields(fields); err != nil {
		return err
	}
	if err := c.access.Authorize(rights.Write); err != nil {
		return err
	}
	if err := c.throttle(); err != nil {
		return err
	}
	if err := c.refuseFileSystem(); err != nil {
		return err
	}
	if err := c.checkFields(); err != nil {
		return err
	}
	if err := c.requireMigrated(); err != nil {
		return err
	}
	c.req.AttributeWrites()
	return objectPuts(c).Post(file, p, fields)
}
