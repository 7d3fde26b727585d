package sts

import (
	"cmp"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Handlers serves one STS call.
type Handlers struct {
	Req     *request.Request
	Clients *account.Directory
	// Admit marks the request's client as authenticated. It fails if the client is on the deny list.
	Admit func() error
}

// auditDetail describes a request for credentials in the audit log.
type auditDetail struct {
	Provider  string    `json:"provider,omitempty"`
	Subject   string    `json:"subject,omitempty"`
	Roles     []string  `json:"roles,omitempty"`
	Session   string    `json:"session,omitempty"`
	AccessKey string    `json:"access_key,omitempty"`
	Expires   time.Time `json:"expires,omitzero"`
	Policy    bool      `json:"policy,omitempty"`
	// Why explains a refusal. It never quotes a token.
	Why string `json:"why,omitempty"`
	// Claims lists the claims of a refused token whose signature is valid.
	Claims []string `json:"claims,omitempty"`
}

// Serve runs the call and sends its response.
func (h Handlers) Serve(q *Call) error {
	if q.action == callerIdentity {
		c := h.Req.Client
		return send(h.Req, q.action, &result{UserID: c.Identity.Owner(), Account: iam.AccountID, ARN: arnOf(c)})
	}
	out, detail := new(result), new(auditDetail)
	h.Req.AuditDetail = detail
	var person *openid.Person
	if q.action == webIdentity {
		var err error
		person, err = h.identify(q.token, detail)
		if err != nil {
			return err
		}
		detail.Claims = person.Claims // A successful call replaces the detail.
		out.Subject, out.Audience, out.Provider = person.Subject, person.Audience, person.Issuer
	}
	issued, err := h.issue(q, person, detail)
	if err != nil {
		return err
	}
	c := issued.Client
	*detail = auditDetail{
		Provider: c.Identity.Provider, Subject: c.Identity.Subject, Session: q.name,
		AccessKey: issued.AccessKey, Expires: issued.Expires.UTC(), Policy: len(c.Session.Policy) > 0,
	}
	for _, role := range c.Identity.Roles {
		detail.Roles = append(detail.Roles, role.Name)
	}
	h.Req.AuditLog.Session(h.Req.AuditEntry("", nil))
	out.Credentials = &credentials{issued.AccessKey, issued.SecretKey, issued.Token, issued.Expires.UTC().Format(time.RFC3339)}
	out.User = &assumedUser{ID: c.Identity.Owner() + ":" + sessionName(c), ARN: arnOf(c)}
	out.TokenSize = len(issued.Token)
	return send(h.Req, q.action, out)
}

// identify verifies a web identity token, and makes its subject the request's client.
func (h Handlers) identify(token string, detail *auditDetail) (*openid.Person, error) {
	c, person, err := h.Clients.WebIdentity(h.Req.Context(), token, h.Req.Now())
	if err == nil {
		h.Req.Client, detail.Provider, detail.Subject = c, c.Identity.Provider, c.Identity.Subject
		return person, h.Admit()
	}
	detail.Claims = openid.RefusedClaims(err)
	var f *s3err.Fault
	switch noRole, ok := errors.AsType[*account.NoRoleError](err); {
	case ok:
		h.Req.Proven = request.Proven{Principal: noRole.Principal, Person: noRole.Person}
		detail.Subject = noRole.Subject
		f = s3err.AccessDenied
	case errors.Is(err, openid.ErrExpired):
		f = s3err.ExpiredIdentity
	case errors.Is(err, openid.ErrUnavailable):
		detail.Why = err.Error() // The cause can name internal addresses, so the anonymous caller does not get it.
		return nil, s3err.ProviderUnreachable.Because(err)
	case errors.Is(err, openid.ErrInvalid), foci.KindOf(err) == foci.Denied:
		f = s3err.InvalidIdentity
	default:
		return nil, err
	}
	detail.Why = err.Error()
	return nil, f.With("%s", detail.Why).Explained(detail.Why)
}

// issue creates a session for the request's client. If that client is itself a session, the new session keeps the
// parent session's policies and roles, and package account caps the expiry. The person is nil unless the call has a web
// identity token.
func (h Handlers) issue(q *Call, person *openid.Person, detail *auditDetail) (issued *account.Credentials, err error) {
	parent, want := h.Req.Client, account.SessionRequest{Role: q.role, Name: q.name, Duration: q.duration}
	if parent.Session != nil {
		if q.role != "" && q.role != parent.Role() { // Dropping one of several roles would escape a Deny for that role.
			return nil, s3err.AccessDenied.With("A session cannot change its role. Use the role %s, or call STS with the original credentials.", account.SelfRole)
		}
		want.Policy = parent.Session.Policy
	}
	if len(q.policy) > 0 {
		if want.Policy, err = iam.AddSessionPolicy(want.Policy, q.policy); err != nil {
			return nil, err
		}
	}
	issued, err = h.Clients.Issue(h.Req.Context(), parent, want, h.Req.Now())
	switch foci.KindOf(err) {
	case foci.Denied:
		detail.Why = err.Error()
		if person != nil && person.GroupOverage {
			detail.Why += "; " + openid.GroupOverage
		}
		return nil, s3err.AccessDenied.With("%s", detail.Why).Explained(detail.Why)
	case foci.Invalid, foci.TooLarge:
		return nil, s3err.Validation.With("%s", err.Error())
	default:
		return issued, err
	}
}

func arnOf(c *account.Client) string {
	if c.Session == nil {
		return "arn:aws:iam::" + iam.AccountID + ":user/" + c.Identity.Owner()
	}
	return "arn:aws:sts::" + iam.AccountID + ":assumed-role/" + cmp.Or(c.Role(), account.SelfRole) + "/" + sessionName(c)
}

func sessionName(c *account.Client) string { return cmp.Or(c.Session.Name, c.Identity.Owner()) }
