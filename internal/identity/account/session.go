package account

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Limits of sessions.
const (
	MinDuration     = 15 * time.Minute
	DefaultDuration = time.Hour
	MaxUserDuration = 12 * time.Hour // MaxUserDuration limits a session without a role.
	MaxPolicy       = 4200           // MaxPolicy limits the session policies of a token, in bytes.
	MaxSessionName  = 64
)

// ShareSession is the name of the sessions that sign the console's share links. Any client may choose this name, so
// the name must not grant a right.
const ShareSession = "share-link"

var sessionName = regexp.MustCompile(`^[\w+=,.@-]*$`)

// Session describes temporary credentials.
type Session struct {
	AccessKey string
	Name      string // Name was chosen by the client, and proves nothing.
	Policy    []byte // Policy narrows the client's rights. The gateway evaluates it.
	Issued    time.Time

	once     sync.Once
	compiled any
}

// Compiled returns the result of the compile function for the session's policy. It calls that function only once.
func (s *Session) Compiled(compile func(policy []byte) any) any {
	s.once.Do(func() { s.compiled = compile(s.Policy) })
	return s.compiled
}

// SessionRequest asks for temporary credentials.
type SessionRequest struct {
	Role string // Role is empty or [SelfRole] for a session of the caller itself.
	Name string
	// Duration is zero for [DefaultDuration], or for the role's maximum if that is shorter.
	Duration time.Duration
	// Policy replaces the policy of a parent session, so it must include that policy. If Policy is empty, the parent's
	// policy is inherited.
	Policy []byte
}

// Credentials are temporary credentials.
type Credentials struct {
	Pair
	Token   string    `json:"session_token"`
	Expires time.Time `json:"expires"`
	Client  *Client   `json:"-"` // Client is the new session.
}

// Issue returns temporary credentials for an authenticated client, and stores nothing. The credentials end at the
// parent's [Client.SessionLimit] at the latest. The caller must check the deny list.
//
// To assume a role that it does not have yet, a client must be a user who has authenticated with the user's own secret.
// Issue fails with Denied if the role does not exist or is not permitted, and with Invalid or TooLarge if the request
// is malformed.
func (b *Directory) Issue(ctx context.Context, parent *Client, q SessionRequest, now time.Time) (*Credentials, error) {
	switch {
	case parent.Identity.Owner() == "":
		return nil, foci.Errorf(foci.Denied, "only an access key or an OpenID token can obtain temporary credentials")
	case len(q.Name) > MaxSessionName || !sessionName.MatchString(q.Name):
		return nil, foci.Errorf(foci.Invalid, "session name %q: want at most %d letters, digits or characters of _+=,.@-", foci.Clip(q.Name), MaxSessionName)
	case len(q.Policy) > MaxPolicy:
		return nil, foci.Errorf(foci.TooLarge, "the session policies have %d bytes: want at most %d", len(q.Policy), MaxPolicy)
	}
	if err := parent.checkExpiry(now); err != nil {
		return nil, err
	}
	c, err := b.assume(ctx, parent, q.Role, now)
	if err != nil {
		return nil, err
	}
	longest := cmp.Or(c.maxDuration, MaxUserDuration)
	duration := cmp.Or(q.Duration, min(DefaultDuration, longest))
	if duration < MinDuration || duration > longest {
		return nil, foci.Errorf(foci.Invalid, "the duration of %d seconds is out of range: want %d to %d", duration/time.Second, MinDuration/time.Second, longest/time.Second)
	}
	if _, err := rights.Parse(c.Rights.String()); err != nil {
		return nil, &foci.Error{Kind: foci.TooLarge, Msg: fmt.Sprintf("the session's rights would name more than %d buckets", rights.MaxBuckets), Fix: "request a single role"}
	}
	end := earliest(now.Add(min(duration, cmp.Or(c.minDuration, duration))), c.SessionLimit())
	content := tokenContent{Identity: c.FullIdentity(), Rights: c.Rights.String(), Name: q.Name, Issued: now.Unix(), Expires: end.Unix(), policy: q.Policy}
	if len(q.Policy) == 0 && parent.Session != nil {
		content.policy = parent.Session.Policy
	}
	content.Identity.Temporary = true
	token, pair, err := sealToken(b.keys.All(now)[0], &content)
	if err != nil {
		return nil, err
	}
	session, err := b.FindSession(ctx, pair.AccessKey, token, now)
	if err != nil {
		return nil, err
	}
	return &Credentials{pair, token, session.Expires, session}, nil
}

// assume returns the client from which a new session gets its rights.
func (b *Directory) assume(ctx context.Context, parent *Client, name string, now time.Time) (*Client, error) {
	if name == "" || name == SelfRole || name == parent.Role() {
		return parent, nil
	}
	if !parent.MayManageKeys() {
		return nil, &foci.Error{
			Kind: foci.Denied, Msg: fmt.Sprintf("named keys, derived key pairs and sessions cannot assume the role %q, because it could widen their rights", foci.Clip(name)),
			Fix: "use a user's own secret key, or request the role " + SelfRole,
		}
	}
	id := parent.Identity
	if id.Provider != "" {
		id.Roles = parent.chooseRole(name)
	} else {
		role, err := resolver{Directory: b, now: now, fresh: true}.role(ctx, name)
		if err != nil {
			return nil, err
		}
		if role != nil {
			if g, listed := role.userGrant(id.User); listed {
				id.Roles, id.Since = []RoleGrant{g}, now.Unix()
			}
		}
	}
	if len(id.Roles) == 0 {
		return nil, &foci.Error{
			Kind: foci.Denied, Msg: fmt.Sprintf("the role %q does not exist, or %q may not assume it", foci.Clip(name), cmp.Or(id.Person, id.User)),
			Fix: "check the role's name, or request the role " + SelfRole + " for the caller's own rights",
		}
	}
	return b.Resolve(ctx, id, now)
}

// FindSession is like [Directory.Find] for temporary credentials. It fails with [ErrBadToken], [ErrExpired] or
// [ErrRevoked].
func (b *Directory) FindSession(ctx context.Context, access, token string, now time.Time) (*Client, error) {
	if len(token) > MaxToken {
		return nil, errAltered
	}
	found, cached := b.sessions.Get(token, now)
	if !cached {
		var err error
		if found, err = b.loadSession(ctx, token, now); err != nil {
			return nil, err
		}
	}
	switch {
	case found.denial != nil:
		return nil, found.denial
	case found.client.Session.AccessKey != access:
		return nil, refuse(ErrBadToken, "it belongs to another access key")
	}
	if err := found.client.checkExpiry(now); err != nil {
		return nil, err
	}
	return found.client, nil
}

// loadSession opens a token and caches its client. It does not cache forged tokens, which would displace real ones.
func (b *Directory) loadSession(ctx context.Context, token string, now time.Time) (outcome, error) {
	return b.sessions.Find(ctx, token, now, func(ctx context.Context) (outcome, error) {
		content, pair, err := openToken(b.keys.All(now), token)
		if err != nil {
			return outcome{}, err
		}
		return outcomeOf(b.sessionClient(ctx, content, pair, now))
	})
}

// sessionClient intersects a token's rights with the present rights of its identity.
func (b *Directory) sessionClient(ctx context.Context, content *tokenContent, pair Pair, now time.Time) (*Client, error) {
	expires := time.Unix(content.Expires, 0).UTC()
	if !now.Before(expires) {
		return nil, expiredAt(expires)
	}
	issued, err := rights.Parse(content.Rights)
	if err != nil {
		return nil, errAltered
	}
	content.Identity.Began = content.Issued
	c, err := b.resolve(ctx, content.Identity, now)
	if err != nil {
		return nil, err
	}
	c.Rights, c.Identity.Temporary = c.Rights.Intersect(issued), true
	c.Session = &Session{AccessKey: pair.AccessKey, Name: content.Name, Policy: content.policy, Issued: time.Unix(content.Issued, 0).UTC()}
	c.endBy(expires)
	c.setSecrets([]plainSecret{{text: pair.SecretKey}})
	return c, nil
}

// sessionPrefix starts the access key of a session.
const sessionPrefix = "tmp" + separator + separator

// IsSession reports whether an access key has the form of temporary credentials.
func IsSession(access string) bool { return strings.HasPrefix(access, sessionPrefix) }
