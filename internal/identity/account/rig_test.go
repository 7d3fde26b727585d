package account

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/transport/auth"
)

// rig is a server of a cluster with a key. Only the test advances its clock.
type rig struct {
	*Directory
	Users
	t         testing.TB
	key       auth.Key
	roles     Roles
	providers openid.Store
	now       time.Time
}

func startRig(t testing.TB, changes ...func(*node.Config)) *rig {
	key := auth.Key{1}
	c := testcluster.Start(t, testcluster.Config{
		Tables: testcluster.Nodes(1),
		Change: func(_ int, cfg *node.Config) {
			cfg.Auth = auth.WithKey(key)
			for _, change := range changes {
				change(cfg)
			}
		},
	})
	credential := authtest.File(t, authtest.Authority(t, key), "tester", "admin")
	cl := must(client.Dial(t.Context(), client.Config{Network: c.Network, Remotes: c.Addrs, Credential: credential}))(t)
	t.Cleanup(func() { check(t, cl.Close()) })
	s := cl.Session(client.SessionOptions{})
	return (&rig{Users: Users{Session: s}, key: key, roles: Roles{s}, providers: openid.Store{Session: s}, now: time.Now()}).server(t, key)
}

// server returns another server of the same cluster, with the given cluster keys and empty caches.
func (r *rig) server(t testing.TB, keys ...auth.Key) *rig {
	other := *r
	other.t, other.Directory = t, NewDirectory(auth.FixedKeys(keys...), r.Users)
	return &other
}

func TestAccounts(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *rig){
		"key rights": testKeyRights, "key expiry": testKeyExpiry, "key limits": testKeyLimits, "key use": testKeyUse,
		"removed user": testRemovedUser, "old release": testOldRelease, "login": testAuthenticate, "lost cluster key": testLostClusterKey,
		"altered token": testAlteredToken, "session rights": testSessionRights, "session duration": testSessionDuration, "roles": testRoles,
		"no escalation": testNoEscalation, "cluster key rotation": testClusterKeyRotation, "stale cache": testStaleCache, "derived pair": testDerivedPair,
		"web identity": testWebIdentity, "revoked person": testRevokedPerson, "person's key": testPersonsKey, "code flow": testCodeFlow,
		"UserInfo": testUserInfo, "Kubernetes": testKubernetes, "signer": testSigner, "listed keys": testListedKeys,
		"key loses group": testKeyLosesGroup, "login loses group": testLoginLosesGroup, "token shows lost group": testTokenShowsLostGroup,
		"longer keys": testLongerKeys, "shorter keys": testShorterKeys, "raised key duration": testRaisedKeyDuration, "email domain": testEmailDomain,
		"longer duration": testLongerDuration, "unblock": testUnblock, "login without history": testLoginWithoutHistory,
		"disabled user": testDisabledUser, "disabled key": testDisabledKey, "old decoding": testOldDecoding, "admin with a Deny": testAdminWithDeny,
		"user groups": testUserGroups, "delay of a user group": testUserGroupDelay, "last administrator in a user group": testLastAdminInUserGroup,
		"chosen key": testChosenKey, "race for a chosen key": testChosenKeyRace, "import": testImport,
		"previous secret without end": testPreviousSecretWithoutEnd,
		"role is not inherited":       testRoleIsNotInherited, "policy of a removed role": testPolicyOfRemovedRole,
		"role that an old release has removed": testRoleRemovedWithoutMark,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { test(t, startRig(t)) })
		})
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantError(t testing.TB, err, cause error, text string) {
	t.Helper()
	if !errors.Is(err, cause) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q with %q", err, cause, text)
	}
}

func wantRights(t testing.TB, c *Client, want string) {
	t.Helper()
	if got := c.Rights.String(); got != want {
		t.Errorf("%s has the rights %q, want %q", c.Name, got, want)
	}
}

// later advances the clock until all cached records have expired, and returns the time.
func (r *rig) later() time.Time {
	r.now = r.now.Add(2*CacheTTL + time.Millisecond)
	return r.now
}

func (r *rig) rights(text string) rights.Rights { return must(rights.Parse(text))(r.t) }

func (r *rig) addUser(name, text string) Pair {
	r.t.Helper()
	p := Pair{name, NewSecret()}
	check(r.t, r.TakeOver(r.t.Context(), name, Access{Rights: r.rights(text)}, p.SecretKey))
	return p
}

func (r *rig) addKey(user string, k KeySpec) Pair {
	r.t.Helper()
	return must(r.AddKey(r.t.Context(), user, k, NewSecret()))(r.t)
}

func (r *rig) authenticate(p Pair) (*Client, error) {
	return r.Authenticate(r.t.Context(), p.AccessKey, p.SecretKey, r.later())
}

func (r *rig) client(p Pair) *Client {
	r.t.Helper()
	return must(r.authenticate(p))(r.t)
}

func (r *rig) issue(parent *Client, q SessionRequest) *Credentials {
	r.t.Helper()
	return must(r.Issue(r.t.Context(), parent, q, r.now))(r.t)
}

func (r *rig) session(c *Credentials) (*Client, error) {
	return r.FindSession(r.t.Context(), c.AccessKey, c.Token, r.later())
}

func (r *rig) readRecord(key string) []byte {
	o := must(r.Get(r.t.Context(), reserved.Name(key, ""), client.GetOptions{}))(r.t)
	defer o.Close()
	return must(io.ReadAll(o))(r.t)
}

func (r *rig) writeRecord(key string, text []byte) {
	must(r.Put(r.t.Context(), reserved.Name(key, ""), bytes.NewReader(text), int64(len(text)), client.PutOptions{}))(r.t)
}
