package account

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

func testKeyRights(t *testing.T, r *rig) {
	ctx := t.Context()
	r.addUser("ann", "*=r,photos=rw,admin")
	wide, narrow := r.addKey("ann", KeySpec{Name: "wide"}), r.addKey("ann", KeySpec{Name: "narrow", Limit: new(r.rights("photos=w,music=rw"))})
	wantRights(t, r.client(wide), "*=r,photos=rw")
	c := r.client(narrow)
	wantRights(t, c, "music=r,photos=w")
	if c.Name != "ann" || c.Identity.Key != "narrow" || !c.Restricted() || c.Within(rights.Read, "photos") || !c.Within(rights.Write, "music") || r.client(wide).Restricted() {
		t.Errorf("the key's client is %+v", c)
	}
	check(t, r.Change(ctx, "ann", func(a *Access) { a.Rights = r.rights("music=w") }))
	wantRights(t, r.client(narrow), "music=w")
	if bytes.Contains(r.readRecord(reserved.AccessKeys+"ann"), []byte(narrow.SecretKey)) {
		t.Error("the record has the secret in plain text")
	}

	session := r.issue(r.client(narrow), SessionRequest{})
	for range 2 * maxSpareAnchors {
		check(t, r.Renew(ctx, "ann", NewSecret(), Rotation{}))
	}
	wantRights(t, must(r.session(session))(t), "music=w")
	check(t, r.RemoveKey(ctx, "ann", "narrow"))
	must(r.AddKey(ctx, "ann", KeySpec{Name: "narrow"}, narrow.SecretKey))(t)
	wantError(t, errorOf(r.session(session)), ErrRevoked, "access key was removed")
	wantRights(t, r.client(wide), "music=w")
}

func testKeyExpiry(t *testing.T, r *rig) {
	ctx, end := t.Context(), r.now.Add(30*time.Minute).Truncate(time.Second)
	r.addUser("ben", "*=rw")
	key := r.addKey("ben", KeySpec{Name: "app", Expires: end})
	c := r.client(key)
	if session := r.issue(c, SessionRequest{Duration: 2 * time.Hour}); !session.Expires.Equal(end) || !session.Client.Restricted() {
		t.Errorf("the session ends at %v, and its key at %v", session.Expires, end)
	}
	must(r.Directory.Find(ctx, key.AccessKey, end.Add(-time.Millisecond)))(t)
	wantError(t, errorOf(r.Directory.Find(ctx, key.AccessKey, end)), ErrExpired, end.UTC().Format(time.RFC3339))
	wantError(t, errorOf(r.Authenticate(ctx, key.AccessKey, key.SecretKey, end)), ErrExpired, "")
	wantError(t, errorOf(r.Authenticate(ctx, key.AccessKey, "guess", end)), ErrWrongSecret, "")
	wantError(t, errorOf(r.Resolve(ctx, c.Identity, end)), ErrExpired, "")
	wantError(t, errorOf(r.Present(ctx, "ben", "", c.Identity.KeyID, end)), ErrExpired, "")
}

func testKeyLimits(t *testing.T, r *rig) {
	ctx, user := t.Context(), strings.Repeat("u", auth.MaxName)
	r.addUser(user, "*=rw")
	longest := r.addKey(user, KeySpec{Name: strings.Repeat("k", MaxKeyName)})
	if len(longest.AccessKey) > 128 || r.client(longest).Name != user {
		t.Errorf("the access key %s does not work with AWS's tools", longest.AccessKey)
	}
	add := func(k KeySpec) error { return errorOf(r.AddKey(ctx, user, k, NewSecret())) }
	wantError(t, add(KeySpec{Name: strings.Repeat("k", MaxKeyName)}), foci.PreconditionFailed, "already exists")
	wantError(t, add(KeySpec{Name: "a~~b"}), foci.Invalid, "key name")
	wantError(t, add(KeySpec{Name: "a", Limit: new(rights.Full())}), foci.Invalid, "admin")
	wantError(t, add(KeySpec{Name: "a", Expires: r.now.Add(-time.Hour)}), foci.Invalid, "in the past")
	wantError(t, errorOf(r.AddKey(ctx, "nobody", KeySpec{Name: "a"}, NewSecret())), foci.NotFound, "no such user")
	ring := must(r.readKeyring(ctx, user))(t)
	for len(ring.Keys) < MaxKeys {
		ring.Keys = append(ring.Keys, storedKey{Name: fmt.Sprint("z", 100+len(ring.Keys))})
	}
	check(t, r.writeKeyring(ctx, user, ring))
	wantError(t, add(KeySpec{Name: "a"}), foci.TooLarge, "1000 named keys")
}

func testKeyUse(t *testing.T, r *rig) {
	ctx := t.Context()
	r.addUser("cleo", "*=rw")
	found, used := r.addKey("cleo", KeySpec{Name: "found"}), r.addKey("cleo", KeySpec{Name: "used"})
	must(r.Directory.Find(ctx, found.AccessKey, r.now))(t)
	wantError(t, errorOf(r.Authenticate(ctx, found.AccessKey, "guess", r.now)), ErrWrongSecret, "")
	for range 2 {
		r.now = r.now.Add(UseInterval)
		r.client(used)
		testwait.Until(t, 2*time.Minute, "the use to be recorded", func() error {
			if keys := must(r.Keys(ctx, "cleo"))(t); !keys[0].LastUsed.IsZero() || keys[1].LastUsed.Unix() != r.now.Unix() {
				return fmt.Errorf("the keys were used at %v and %v", keys[0].LastUsed, keys[1].LastUsed)
			}
			return nil
		})
	}
}

func TestUsesAreCoarseAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saved, hung := 0, make(chan struct{})
		r := newUseRecorder(func(context.Context, string, uses) error {
			<-hung
			saved++
			return foci.Errorf(foci.Busy, "the disk is full")
		})
		note := func(i int) { r.note(&Identity{User: fmt.Sprint(i), KeyID: fmt.Sprint(i)}, time.Now()) }
		note(0)
		synctest.Wait()
		for i := range 3 * maxPendingUses {
			note(i)
		}
		close(hung)
		synctest.Wait()
		note(0)
		synctest.Wait()
		if saved != 1+maxPendingUses {
			t.Errorf("%d uses were stored, want the first and a full queue", saved)
		}
		note(2 * maxPendingUses)
		synctest.Wait()
		if saved != 2+maxPendingUses {
			t.Error("a key whose use was dropped is not recorded at its next use")
		}
	})
}

func testRemovedUser(t *testing.T, r *rig) {
	ctx := t.Context()
	user := r.addUser("dora", "*=rw")
	key, login := r.addKey("dora", KeySpec{Name: "app"}), r.client(user)
	sessions := []*Credentials{r.issue(login, SessionRequest{}), r.issue(r.client(key), SessionRequest{})}
	ring := r.readRecord(reserved.AccessKeys + "dora")
	check(t, r.Remove(ctx, "dora"))
	r.writeRecord(reserved.AccessKeys+"dora", ring) // An older release, or a crash, leaves the keys behind.
	for _, addAgain := range []bool{false, true} {
		if addAgain {
			check(t, r.TakeOver(ctx, "dora", Access{Rights: rights.Data()}, user.SecretKey))
			check(t, r.Renew(ctx, "dora", NewSecret(), Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
			wantError(t, errorOf(r.AddOwnKey(ctx, login, KeySpec{Name: "late"}, NewSecret())), ErrRevoked, "")
			wantError(t, errorOf(r.authenticate(key)), ErrWrongSecret, "")
			r.addKey("dora", KeySpec{Name: "new"})
		}
		wantError(t, errorOf(r.authenticate(key)), ErrWrongSecret, "")
		wantError(t, errorOf(r.Resolve(ctx, login.Identity, r.later())), ErrRevoked, "")
		for _, s := range sessions {
			wantError(t, errorOf(r.session(s)), ErrRevoked, "")
		}
	}
	if keys := must(r.Keys(ctx, "dora"))(t); len(keys) != 1 || keys[0].Name != "new" {
		t.Errorf("the new user has the keys %+v", keys)
	}
}

// oldUser is a user's record as release 0.4.0 reads and writes it.
type oldUser struct {
	Name    string      `json:"name"`
	Rights  string      `json:"rights"`
	Secrets []oldSecret `json:"secrets"`
}

type oldSecret struct {
	Sealed []byte    `json:"sealed"`
	Made   time.Time `json:"made"`
}

func testOldRelease(t *testing.T, r *rig) {
	rewrite := func(change func(*oldUser)) {
		var u oldUser
		check(t, json.Unmarshal(r.readRecord(reserved.Users+"emil"), &u))
		change(&u)
		r.writeRecord(reserved.Users+"emil", must(json.Marshal(u))(t))
	}
	rotate := func(u *oldUser) {
		u.Secrets = []oldSecret{{Sealed: must(r.seal(t.Context(), purpose("emil"), NewSecret(), Import{}))(t).Sealed, Made: r.now}, u.Secrets[0]}
	}
	session := r.issue(r.client(r.addUser("emil", "*=rw")), SessionRequest{})
	key := r.addKey("emil", KeySpec{Name: "app", Limit: new(r.rights("*=r"))})
	rewrite(func(u *oldUser) { u.Rights = "photos=rw" })
	rewrite(rotate)
	wantRights(t, r.client(key), "photos=r")
	wantRights(t, must(r.session(session))(t), "photos=rw")

	// After a second rotation, the record looks like that of a user who was removed and added again.
	rewrite(rotate)
	wantError(t, errorOf(r.authenticate(key)), ErrWrongSecret, "")
	wantError(t, errorOf(r.session(session)), ErrRevoked, "")
}

// testPreviousSecretWithoutEnd checks a record of release 0.8.0, which stored no end for the previous secret.
func testPreviousSecretWithoutEnd(t *testing.T, r *rig) {
	previous, current := r.addUser("rita", "*=rw"), Pair{"rita", NewSecret()}
	key := r.addKey("rita", KeySpec{Name: "app"})
	var u oldUser
	check(t, json.Unmarshal(r.readRecord(reserved.Users+"rita"), &u))
	sealed := must(r.seal(t.Context(), purpose("rita"), current.SecretKey, Import{}))(t)
	u.Secrets = []oldSecret{{sealed.Sealed, r.now.Add(10*time.Minute - implicitGrace)}, u.Secrets[0]}
	r.writeRecord(reserved.Users+"rita", must(json.Marshal(u))(t))
	login := r.client(previous)
	session := r.issue(login, SessionRequest{})
	check(t, r.Change(t.Context(), "rita", func(a *Access) { a.Rights = r.rights("*=r") }))

	r.now = r.now.Add(10 * time.Minute)
	wantError(t, errorOf(r.authenticate(previous)), ErrWrongSecret, "")
	wantError(t, errorOf(r.session(session)), ErrRevoked, "secret key was replaced")
	wantError(t, errorOf(r.Resolve(t.Context(), login.Identity, r.now)), ErrRevoked, "secret key was replaced")
	r.client(current)
	r.client(key)
}

func testAuthenticate(t *testing.T, r *rig) {
	ctx := t.Context()
	first, second := r.addUser("finn", "*=r"), Pair{"finn", NewSecret()}
	check(t, r.Renew(ctx, "finn", second.SecretKey, Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
	old, current := r.client(first), r.client(second)
	session := r.issue(current, SessionRequest{})
	for _, p := range []Pair{{"finn", ""}, {"nobody", first.SecretKey}, {"key~~finn~~none", first.SecretKey}, {"", ""}, session.Pair} {
		if _, err := r.authenticate(p); err == nil || err.Error() != ErrWrongSecret.Error() {
			t.Errorf("%s: got %v", p.AccessKey, err)
		}
	}
	wantError(t, errorOf(r.Resolve(ctx, session.Client.Identity, r.now)), ErrBadToken, "")

	check(t, r.Renew(ctx, "finn", NewSecret(), Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
	check(t, r.Change(ctx, "finn", func(a *Access) { a.Rights = r.rights("*=rw") }))
	wantError(t, errorOf(r.Resolve(ctx, old.Identity, r.later())), ErrRevoked, "secret key was replaced")
	wantRights(t, must(r.Resolve(ctx, current.Identity, r.later()))(t), "*=rw")
	wantRights(t, must(r.session(session))(t), "*=r")
	check(t, r.Renew(ctx, "finn", NewSecret(), Rotation{}))
	wantError(t, errorOf(r.session(session)), ErrRevoked, "secret key was replaced")
}

func testLostClusterKey(t *testing.T, r *rig) {
	r.addUser("gus", "*=rw")
	key := r.addKey("gus", KeySpec{Name: "app"})
	wantError(t, errorOf(r.server(t, auth.Key{2}).authenticate(key)), ErrKeyLost, "")
	r.server(t, auth.Key{2}, r.key).client(key)
}

// FuzzAccessKey checks that no access key has two meanings.
func FuzzAccessKey(f *testing.F) {
	for _, access := range []string{"key~~link~~a", "key~~a~~b~~c", "key~", "key", "tmp~~A", "link~~a", "a~Kj1y"} {
		f.Add(access)
	}
	f.Fuzz(func(t *testing.T, access string) {
		owner, name, named := parseNamedKey(access)
		if named && namedAccessKey(owner, name) != access {
			t.Errorf("%q is parsed as %q and %q", access, owner, name)
		}
		if _, _, err := parse(access); err == nil && (IsNamedKey(access) || IsSession(access) || IsLink(access)) {
			t.Errorf("%q is also a user or a derived pair", access)
		}
	})
}
