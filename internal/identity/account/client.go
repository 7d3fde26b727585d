package account

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/transport/auth"
)

// The causes of refused credentials. The errors that wrap them have the kind Denied, and may be shown to the client.
var (
	ErrExpired     = errors.New("the credentials have expired")
	ErrRevoked     = errors.New("the credentials have been revoked")
	ErrBadToken    = errors.New("the session token is not valid")
	ErrWrongSecret = errors.New("the access key or the secret key is wrong")
)

func refuse(cause error, format string, args ...any) error {
	return foci.Errorf(foci.Denied, "%w: %s", cause, fmt.Sprintf(format, args...))
}

// Client is the owner of an access key, or a person who has logged in. A Client is shared, and must not be modified.
type Client struct {
	// Name is the name that bucket policies and ACLs see. It is a user's name, "role/NAME" for a client with one
	// role, or "oidc/PROVIDER/SUBJECT" for a client with several roles.
	Name   string
	Rights rights.Rights
	// Limit holds the rights that were given to a named key, or is nil. It also limits the grants of policies and ACLs.
	Limit   *rights.Rights
	Secrets *sigv4.Secrets // Secrets holds all currently valid secrets. It is nil for a login.
	// Link refers to the certificate of the owner of a share link. It is nil for other access keys.
	Link *auth.Reference

	// Policies holds the identity policies of the user and the roles. They add to Rights, and their Deny statements
	// override every grant. Package access evaluates them, so never decide by Rights alone.
	Policies iam.Attachments
	// KeyPolicies holds the policies of a named key. If there are any, they must also allow a request.
	KeyPolicies iam.Attachments
	Claims      map[string]string // Claims holds the variables of a person; see [iam.Request].

	Identity Identity  // Identity is zero for a link and for an anonymous client.
	Expires  time.Time // Expires is the end of the client's access, or zero.
	Session  *Session  // Session is nil unless the credentials are temporary.
	// EndedRoles lists the roles that the client once had, and that are missing from Identity.Roles. They grant
	// nothing, but a Deny for such a role still applies. Otherwise the client's access would grow when the role ends.
	EndedRoles []string
	// EndsWithLogin reports whether Expires is the end of a console login; see [Directory.ResolveLogin].
	EndsWithLogin bool

	// named is the list of buckets that are explicitly named in the rights of the user and the roles. This list cannot
	// be derived from the Rights field. Rights can omit a name that a wildcard covers. It can also include names from a
	// key's limit, and the user chooses that limit.
	named []string

	inactiveRoles []RoleGrant // inactiveRoles lists the ended roles, and the roles that a session has not chosen.
	// formerPolicies names the policies of the client's removed roles. Their Deny statements apply while the policies exist.
	formerPolicies iam.Attachments

	stored      bool          // stored is true if the client has a user record.
	restricted  bool          // restricted reports whether a named key has a limit, a policy or an expiry.
	maxDuration time.Duration // maxDuration is the longest session that one of the client's roles allows.
	firstEnd    time.Time     // firstEnd is the time at which the first of the client's present roles ends, or zero.
	minDuration time.Duration // minDuration is the longest session that all of the client's present roles allow, or zero.
	keyEnd      time.Time     // keyEnd is the time at which a new key would lose its last role, or zero.
	proofs      []proof       // proofs[i] recognizes Secrets[i].
}

// Identity says how a client has authenticated itself. It holds no secret. Store it only where users cannot change it.
type Identity struct {
	User string `json:"user,omitempty"` // User is the name of a user or of a derived pair.
	// Derived is the access key of a derived pair.
	Derived string `json:"derived,omitempty"`
	// Secret is the fingerprint of a secret of the user or of the derived pair. The client loses its access when that
	// secret stops being valid.
	Secret string `json:"secret,omitempty"`

	Key   string `json:"key,omitempty"` // Key is the name of a named key.
	KeyID string `json:"key_id,omitempty"`

	Provider string `json:"provider,omitempty"` // Provider is the name of an OpenID provider.
	Subject  string `json:"subject,omitempty"`
	Person   string `json:"person,omitempty"` // Person is the name to display, which is neither unique nor stable.
	// SubjectHash is a hash of the issuer and the subject.
	SubjectHash string `json:"hash,omitempty"`
	// BlockStamp is [openid.Person.BlockStamp] at the login. Release 0.5.0 left it zero.
	BlockStamp int64 `json:"block_stamp,omitempty"`
	// Claims is [openid.Person.Variables] at the login.
	Claims map[string]string `json:"claims,omitempty"`

	Roles []RoleGrant `json:"roles,omitempty"`
	// Since is the Unix time at which the roles were granted. A role ends after its maximum duration.
	Since int64 `json:"since,omitempty"`
	// Began is the Unix time at which a session or a console login began, or zero. The token or the cookie stores it.
	Began int64 `json:"-"`
	// Temporary reports whether the identity belongs to a session. The session's other limits are only in its token.
	Temporary bool `json:"temporary,omitempty"`
}

// RoleGrant is a role that a client has obtained.
type RoleGrant struct {
	Name string `json:"name"`
	// Proof is a fingerprint of two IDs: the role's ID, and the ID of the provider's rule or of the membership that
	// granted the role. It is empty if the role has ended for good.
	Proof string `json:"proof"`
	// Policies lists the role's policies at the time of the grant, separated by spaces. Their Deny statements apply after
	// the role has been removed.
	Policies string `json:"policies,omitempty"`
}

// Owner returns the name of the user, or the name "oidc.PROVIDER.HASH" of an OpenID person. No user can have a
// name of that form.
func (id Identity) Owner() string {
	if id.Provider == "" {
		return id.User
	}
	return personPrefix + id.Provider + "." + id.SubjectHash
}

// fingerprint returns a short hash of a random value.
func fingerprint[T string | []byte](value T) string {
	sum := sha256.Sum256([]byte(value))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// HasNamedRight reports whether the client has a right in a bucket, and an administrator has named that bucket in the
// rights of the user or a role. A wildcard alone is not enough.
func (c *Client) HasNamedRight(op rights.Op, bucket string) bool {
	return slices.Contains(c.named, bucket) && c.Rights.Allows(op, bucket)
}

// Principal returns the client's identity in the form that deny lists and certificates use. It names the user or the
// person, even if the client has assumed a role.
func (c *Client) Principal() rights.Principal {
	if c.Link != nil {
		return c.Link.Principal
	}
	return rights.Client(cmp.Or(c.Identity.Owner(), c.Name))
}

// Claimed returns the principal to log for a request whose signature has not been verified. Any name can be the access
// key of a derived pair, so the name could be a secret that was entered in the wrong field. Claimed abbreviates such a
// name.
func (c *Client) Claimed() string {
	if c.stored || c.Link != nil || c.Session != nil || len(c.Name) < minSecret {
		return string(c.Principal())
	}
	return string(rights.Client(c.Name[:3])) + "…"
}

// UserName returns the client's name if the client acts as a user, and otherwise "".
func (c *Client) UserName() string {
	if strings.Contains(c.Name, "/") {
		return ""
	}
	return c.Name
}

// Role returns the name of the client's role if there is exactly one, and otherwise "".
func (c *Client) Role() string {
	if len(c.Identity.Roles) != 1 {
		return ""
	}
	return c.Identity.Roles[0].Name
}

// Within reports whether the limit of the client's named key, if any, allows an access.
func (c *Client) Within(op rights.Op, bucket string) bool {
	return c.Limit == nil || c.Limit.Allows(op, bucket)
}

// Restricted reports whether the client uses a named key with a limit, a policy or an expiry, or uses a session that
// was obtained with such a key.
func (c *Client) Restricted() bool { return c.restricted }

// IsShareLink reports whether the client is a link of foci share or of a node's console.
func (c *Client) IsShareLink() bool {
	return c.Link != nil || c.Session != nil && c.Session.Name == ShareSession
}

// MayManageKeys reports whether the client may add and remove the named keys of its owner. A client that uses a named
// key or a session may not, because a new key would outlive that credential.
func (c *Client) MayManageKeys() bool {
	return c.stored && c.Identity.KeyID == "" && !c.Identity.Temporary
}

// SessionLimit returns the latest expiry of a new session of the client, or zero if there is none. A session expires as
// soon as any of its roles ends. Programs renew their credentials only shortly before the stated expiry, so the session
// must keep all its roles until then.
func (c *Client) SessionLimit() time.Time { return earliest(c.Expires, c.firstEnd) }

// FullIdentity returns the identity to store in a new session, login or key of the client. Unlike c.Identity, it
// includes the ended roles, whose Deny statements must still apply.
func (c *Client) FullIdentity() Identity {
	id := c.Identity
	id.Roles = slices.Concat(id.Roles, c.inactiveRoles)
	return id
}

// earliest returns the earlier of two times. The zero time stands for never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// endBy makes the client expire no later than t. A zero t changes nothing.
func (c *Client) endBy(t time.Time) { c.Expires = earliest(c.Expires, t) }

// checkExpiry fails with ErrExpired if the client's access has ended.
func (c *Client) checkExpiry(now time.Time) error {
	if c.Expires.IsZero() || now.Before(c.Expires) {
		return nil
	}
	return expiredAt(c.Expires)
}

func expiredAt(t time.Time) error {
	return refuse(ErrExpired, "they were valid until %s", t.UTC().Format(time.RFC3339))
}
