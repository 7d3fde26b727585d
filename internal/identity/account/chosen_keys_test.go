package account

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

func testChosenKey(t *testing.T, r *rig) {
	ctx, ann := t.Context(), r.addUser("ann", "docs=rw")
	r.addUser("bob", "")
	spec := KeySpec{Name: "app", AccessKey: "APPKEY"}
	add := func(owner string, k KeySpec) error { return errorOf(r.AddKey(ctx, owner, k, NewSecret())) }
	wantError(t, errorOf(r.AddOwnKey(ctx, r.client(ann), spec, NewSecret())), foci.Denied, "only an administrator")
	wantError(t, add("ann", KeySpec{Name: "app", AccessKey: "bob"}), ErrAccessKeyInUse, "user")
	wantError(t, add("ann", KeySpec{Name: "app", AccessKey: "key~~bob~~app"}), foci.Invalid, "access key")

	pair := r.addKey("ann", spec)
	if c := r.client(pair); pair.AccessKey != "APPKEY" || c.Name != "ann" || c.Identity.Key != "app" {
		t.Errorf("the access key %s acts as %s with key %q", pair.AccessKey, c.Name, c.Identity.Key)
	}
	wantError(t, errorOf(r.authenticate(Pair{namedAccessKey("ann", "app"), pair.SecretKey})), ErrWrongSecret, "")
	wantError(t, add("bob", spec), ErrAccessKeyInUse, "key app of user ann")
	wantError(t, r.TakeOver(ctx, "APPKEY", Access{}, NewSecret()), ErrAccessKeyInUse, "key app of user ann")

	session, former := r.issue(r.client(pair), SessionRequest{}), pair
	pair.SecretKey = NewSecret()
	check(t, r.RenewKey(ctx, "ann", "app", pair.SecretKey))
	r.client(pair)
	wantError(t, errorOf(r.authenticate(former)), ErrWrongSecret, "")
	wantError(t, errorOf(r.session(session)), ErrRevoked, "")
	wantError(t, add("bob", spec), ErrAccessKeyInUse, "key app of user ann")

	// A failed creation reserves nothing.
	wantError(t, add("ann", KeySpec{Name: "app", AccessKey: "carl"}), foci.PreconditionFailed, "already exists")
	check(t, r.Create(ctx, "carl", Access{}, NewSecret()))

	check(t, r.RemoveKey(ctx, "ann", "app"))
	wantError(t, errorOf(r.authenticate(pair)), ErrWrongSecret, "")
	wantError(t, errorOf(r.authenticate(must(NewPair(r.key, "APPKEY", r.rights("*=rw")))(t))), ErrWrongSecret, "")
	dead := r.readRecord(reserved.Users + "APPKEY")
	moved := r.addKey("bob", spec)
	r.client(moved)

	// A creation that has not reached its last step leaves a key that does not work, and can be repeated.
	r.writeRecord(reserved.Users+"APPKEY", dead)
	wantError(t, errorOf(r.authenticate(moved)), ErrWrongSecret, "")
	if keys := must(r.Keys(ctx, "bob"))(t); len(keys) != 1 || !keys[0].Revoked {
		t.Errorf("the unfinished key is listed as %+v", keys)
	}
	r.client(r.addKey("bob", spec))
}

func testChosenKeyRace(t *testing.T, r *rig) {
	ctx := t.Context()
	owners := []string{"ann", "ann", "bob", "carl", ""} // The last creator adds a user.
	for _, name := range owners[1:4] {
		r.addUser(name, "")
	}
	for round := range 8 {
		access := fmt.Sprint("KEY", round)
		secrets, errs := make([]string, len(owners)), make([]error, len(owners))
		var wg sync.WaitGroup
		for i, owner := range owners[:len(owners)-round%2] {
			secrets[i] = NewSecret()
			wg.Go(func() {
				if owner == "" {
					errs[i] = r.Create(ctx, access, Access{}, secrets[i])
					return
				}
				_, errs[i] = r.AddKey(ctx, owner, KeySpec{Name: fmt.Sprint(access, "-", i), AccessKey: access}, secrets[i])
			})
		}
		wg.Wait()
		created := 0
		for i, secret := range secrets[:len(owners)-round%2] {
			works := errorOf(r.authenticate(Pair{access, secret})) == nil
			if works != (errs[i] == nil) || !works && !errors.Is(errs[i], foci.PreconditionFailed) {
				t.Errorf("round %d: creator %d got %v, and its pair works: %t", round, i, errs[i], works)
			}
			if works {
				created++
			}
		}
		if created != 1 {
			t.Errorf("round %d: %d creators got the access key: %v", round, created, errs)
		}
	}
	for _, k := range must(r.AllKeys(ctx))(t) {
		if k.Revoked {
			t.Errorf("the losing key %s was left behind", k.Name)
		}
	}
}
