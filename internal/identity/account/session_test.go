package account

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/transport/auth"
)

func testAlteredToken(t *testing.T, r *rig) {
	ctx, parent := t.Context(), r.client(r.addUser("hana", "*=rw"))
	s, other := r.issue(parent, SessionRequest{Name: "job", Policy: []byte("opaque")}), r.issue(parent, SessionRequest{})
	if c := must(r.server(t, r.key).session(s))(t); c.Session.Name != "job" || string(c.Session.Policy) != "opaque" || s.SecretKey == other.SecretKey {
		t.Errorf("the session is %+v", c.Session)
	}
	altered := []string{"", other.Token, s.Token[:len(s.Token)-1], s.Token + "A", s.Token + "\n", strings.Repeat("A", MaxToken+1)}
	for i := range len(s.Token) {
		replacement := map[bool]string{false: "A", true: "B"}[s.Token[i] == 'A']
		altered = append(altered, s.Token[:i]+replacement+s.Token[i+1:])
	}
	for _, token := range altered {
		wantError(t, errorOf(r.FindSession(ctx, s.AccessKey, token, r.now)), ErrBadToken, "")
	}
	wantError(t, errorOf(r.Directory.Find(ctx, s.AccessKey, r.now)), foci.Denied, "not a valid access key")
	wantError(t, errorOf(r.Issue(ctx, parent, SessionRequest{Policy: make([]byte, MaxPolicy+1)}, r.now)), foci.TooLarge, "at most 4200")
	wantError(t, errorOf(r.Issue(ctx, parent, SessionRequest{Name: "a\nb"}, r.now)), foci.Invalid, "session name")

	first := must(r.FindSession(ctx, s.AccessKey, s.Token, r.now))(t)
	if again := must(r.FindSession(ctx, s.AccessKey, s.Token, r.now))(t); again != first {
		t.Error("a repeated request does not use the cached session")
	}
}

func testSessionRights(t *testing.T, r *rig) {
	s := r.issue(r.client(r.addUser("ida", "*=r,photos=rw")), SessionRequest{Role: SelfRole, Policy: []byte("first")})
	check(t, r.Change(t.Context(), "ida", func(a *Access) { a.Rights = r.rights("photos=w,music=rw,admin") }))
	c := must(r.session(s))(t)
	wantRights(t, c, "music=r,photos=w")

	child := r.issue(c, SessionRequest{Duration: MaxUserDuration})
	wantRights(t, child.Client, "music=r,photos=w")
	if !child.Expires.Equal(s.Expires) || string(child.Client.Session.Policy) != "first" {
		t.Errorf("the child ends at %v with the policy %q, and its parent at %v", child.Expires, child.Client.Session.Policy, s.Expires)
	}
}

func testSessionDuration(t *testing.T, r *rig) {
	ctx, parent := t.Context(), r.client(r.addUser("jon", "*=rw"))
	check(t, r.roles.Add(ctx, Role{Name: "brief", MaxDuration: 20 * time.Minute, Users: []string{"jon"}}))
	for _, q := range []SessionRequest{{Duration: MinDuration - 1}, {Duration: -time.Hour}, {Duration: MaxUserDuration + 1}, {Role: "brief", Duration: time.Hour}} {
		wantError(t, errorOf(r.Issue(ctx, parent, q, r.now)), foci.Invalid, "out of range")
	}
	for role, want := range map[string]time.Duration{"": DefaultDuration, "brief": 20 * time.Minute} {
		server := r.server(t, r.key)
		s := server.issue(parent, SessionRequest{Role: role})
		if s.Expires.Unix() != r.now.Add(want).Unix() {
			t.Errorf("role %q: the session lasts %v", role, s.Expires.Sub(r.now))
		}
		must(server.FindSession(ctx, s.AccessKey, s.Token, s.Expires.Add(-time.Millisecond)))(t)
		wantError(t, errorOf(server.FindSession(ctx, s.AccessKey, s.Token, s.Expires)), ErrExpired, "valid until")
	}
}

func testRoles(t *testing.T, r *rig) {
	ctx, kim, stranger := t.Context(), r.client(r.addUser("kim", "")), r.client(r.addUser("lake", "*=rw,admin"))
	role := Role{Name: "lake", Rights: "lake=rw", Users: []string{"kim"}}
	check(t, r.roles.Add(ctx, role))
	wantError(t, r.roles.Add(ctx, role), foci.PreconditionFailed, "already exists")
	wantError(t, r.roles.Add(ctx, Role{Name: SelfRole}), foci.Invalid, "reserved")
	wantError(t, r.roles.Add(ctx, Role{Name: "typo", Users: []string{"kin"}}), foci.NotFound, "no such user")
	for name, c := range map[string]*Client{"lake": stranger, "laek": kim, "../user/kim": kim} {
		wantError(t, errorOf(r.Issue(ctx, c, SessionRequest{Role: name}, r.now)), foci.Denied, "does not exist, or")
	}
	s := r.issue(kim, SessionRequest{Role: "lake"})
	wantRights(t, s.Client, "lake=rw")
	if c := s.Client; c.Name != "role/lake" || c.UserName() != "" || c.Principal() != "client/kim" || c.Role() != "lake" {
		t.Errorf("the role's session is %+v", c)
	}
	update := func(change func(*Role)) {
		check(t, r.roles.Update(ctx, "lake", func(r *Role) error { change(r); return nil }))
	}
	update(func(r *Role) { r.Rights = "*=r" })
	wantRights(t, must(r.session(s))(t), "lake=r")
	update(func(r *Role) { r.Users = nil })
	wantError(t, errorOf(r.session(s)), ErrRevoked, "not granted")
	update(func(r *Role) { r.Users = []string{"kim"} })
	wantError(t, errorOf(r.session(s)), ErrRevoked, "not granted")
	s = r.issue(kim, SessionRequest{Role: "lake"})
	update(func(r *Role) { r.Users = append(r.Users, "lake") })
	must(r.session(s))(t)

	check(t, r.roles.Remove(ctx, "lake"))
	check(t, r.roles.TakeOver(ctx, role))
	wantError(t, errorOf(r.session(s)), ErrRevoked, "role was removed")
	s = r.issue(kim, SessionRequest{Role: "lake"})
	check(t, r.Remove(ctx, "kim"))
	wantError(t, errorOf(r.session(s)), ErrRevoked, "user was removed")
	wantError(t, errorOf(r.Issue(ctx, r.client(r.addUser("kim", "")), SessionRequest{Role: "lake"}, r.now)), foci.Denied, "may not assume")

	// Release 0.4.0 removes a user without changing the roles.
	update(func(r *Role) { r.Users = []string{"kim"} })
	r.writeRecord(userPrefix+"kim", []byte(`{"name": "kim"}`))
	wantError(t, errorOf(r.Issue(ctx, r.client(r.addUser("kim", "")), SessionRequest{Role: "lake"}, r.now)), foci.Denied, "may not assume")
}

func testNoEscalation(t *testing.T, r *rig) {
	ctx, user := t.Context(), r.client(r.addUser("mia", "photos=r"))
	check(t, r.roles.Add(ctx, Role{Name: "wide", Rights: "*=rw", Users: []string{"mia"}}))
	check(t, r.roles.Add(ctx, Role{Name: "narrow", Users: []string{"mia"}}))
	key := r.client(must(r.AddOwnKey(ctx, user, KeySpec{Name: "app"}, NewSecret()))(t))
	for _, c := range []*Client{
		key, r.issue(key, SessionRequest{}).Client, r.issue(user, SessionRequest{}).Client, r.issue(user, SessionRequest{Role: "narrow"}).Client,
		r.client(must(NewPair(r.key, "derived", r.rights("*=r")))(t)), LinkClient(auth.Reference{Principal: "client/mia"}), new(Client),
	} {
		wantError(t, errorOf(r.Issue(ctx, c, SessionRequest{Role: "wide"}, r.now)), foci.Denied, "")
		wantError(t, errorOf(r.AddOwnKey(ctx, c, KeySpec{Name: "child"}, NewSecret())), foci.Denied, "may not create")
	}
}

// testSigner checks that a session ends with the secret that has requested it, and not with the user's newest secret.
func testSigner(t *testing.T, r *rig) {
	ctx, previous, current := t.Context(), r.addUser("quin", "*=rw"), Pair{"quin", NewSecret()}
	check(t, r.Renew(ctx, "quin", current.SecretKey, Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
	found := must(r.Directory.Find(ctx, "quin", r.now))(t)
	signer := func(c *Client, p Pair) (*Client, error) {
		request := httptest.NewRequestWithContext(ctx, http.MethodGet, sigv4.Presign(url.URL{Scheme: "http", Host: "localhost", Path: "/"}, url.Values{}, p.AccessKey, p.SecretKey, r.now, time.Hour), nil)
		claim := must(sigv4.Parse(request, request.URL.Query(), r.now))(t)
		return c.Signer(func(s *sigv4.Secrets) error { return claim.Verify(request, s) })
	}
	wantError(t, errorOf(signer(found, Pair{"quin", NewSecret()})), s3err.SignatureDoesNotMatch, "")
	ending, lasting := r.issue(must(signer(found, previous))(t), SessionRequest{}), r.issue(must(signer(found, current))(t), SessionRequest{})
	child := r.issue(must(signer(lasting.Client, lasting.Pair))(t), SessionRequest{})
	check(t, r.Renew(ctx, "quin", NewSecret(), Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
	wantError(t, errorOf(r.session(ending)), ErrRevoked, "secret key was replaced")
	must(r.session(lasting))(t)
	must(r.session(child))(t)
}

func testClusterKeyRotation(t *testing.T, r *rig) {
	parent, next := r.client(r.addUser("noa", "*=rw")), auth.Key{2}
	before, after := r.issue(parent, SessionRequest{}), r.server(t, next, r.key).issue(parent, SessionRequest{})
	for _, s := range []*Credentials{before, after} {
		for _, keys := range [][]auth.Key{{r.key, next}, {next, r.key}} {
			if c := must(r.server(t, keys...).session(s))(t); c.proofs[0].sum != s.Client.proofs[0].sum {
				t.Error("the session has another secret")
			}
		}
	}
	must(r.server(t, next).session(after))(t)
	wantError(t, errorOf(r.server(t, next).session(before)), ErrBadToken, "another cluster key")
}

// testStaleCache checks that a server accepts a new session at once, although its cached records are older than the session.
func testStaleCache(t *testing.T, r *rig) {
	ctx := t.Context()
	r.issue(r.client(r.addUser("olaf", "*=rw")), SessionRequest{})
	renewed, other := Pair{"olaf", NewSecret()}, r.server(t, r.key)
	check(t, r.Renew(ctx, "olaf", renewed.SecretKey, Rotation{}))
	s := other.issue(other.client(renewed), SessionRequest{})
	must(r.FindSession(ctx, s.AccessKey, s.Token, r.now))(t)
}

func testDerivedPair(t *testing.T, r *rig) {
	ctx, c := t.Context(), r.client(must(NewPair(r.key, "pia", r.rights("photos=r")))(t))
	s := r.issue(c, SessionRequest{})
	wantRights(t, must(r.session(s))(t), "photos=r")
	wantError(t, errorOf(r.server(t, auth.Key{2}).Resolve(ctx, c.Identity, r.now)), ErrRevoked, "derived")
	r.addUser("pia", "*=rw")
	wantError(t, errorOf(r.session(s)), ErrRevoked, "derived")
}

func FuzzToken(f *testing.F) {
	valid, _, err := sealToken(auth.Key{1}, &tokenContent{Name: "seed"})
	check(f, err)
	f.Add(valid)
	f.Fuzz(func(t *testing.T, token string) {
		if content, _, err := openToken([]auth.Key{{1}}, token); !errors.Is(err, ErrBadToken) && (err != nil || content.Name != "seed") {
			t.Errorf("got %+v, %v", content, err)
		}
	})
}

// BenchmarkFind compares the lookups of a request with a permanent key and with temporary credentials.
func BenchmarkFind(b *testing.B) {
	r, ctx := startRig(b), b.Context()
	s := r.issue(r.client(r.addUser("alice", "*=rw")), SessionRequest{Policy: make([]byte, 2048)})
	for name, find := range map[string]func() (*Client, error){
		"permanent": func() (*Client, error) { return r.Directory.Find(ctx, "alice", time.Now()) },
		"session":   func() (*Client, error) { return r.FindSession(ctx, s.AccessKey, s.Token, time.Now()) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := find(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
