package access

import (
	"cmp"
	"strconv"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// authType returns where the request carries its signature, or "" for an anonymous request. A client without an S3
// request, such as a person in the console, counts as having signed a header just now.
func (c *Checker) authType() string {
	switch {
	case c.req.Client.Name == "":
		return ""
	case c.req.FormClaim != nil:
		return iam.AuthForm
	case c.req.Claim != nil && c.req.Claim.Presigned:
		return iam.AuthQuery
	}
	return iam.AuthHeader
}

// signatureAge returns the age of the request's signature in milliseconds, or "" for an anonymous request.
func (c *Checker) signatureAge() string {
	claim := cmp.Or(c.req.FormClaim, c.req.Claim)
	switch {
	case c.req.Client.Name == "":
		return ""
	case claim == nil, claim.Version2 && c.authType() == iam.AuthHeader: // A Signature Version 2 request has the age 0, as in AWS.
		return "0"
	}
	return strconv.FormatInt(claim.Age(c.req.Now()).Milliseconds(), 10)
}
