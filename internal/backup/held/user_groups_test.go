package held_test

import (
	"testing"

	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func TestRestoredUserGroupsWaitForTheConfirmation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, old := t.Context(), start(t, testserver.Config{})
		old.do("PUT", "docs", "")
		old.do("PUT", "docs/open", "open")
		old.do("PUT", "docs/secret", "secret")
		_, err := account.Policies{Session: old.session}.Add(ctx, "hide", []byte(`{"Statement":{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/secret"}}`))
		must(t, err)
		join := func(group string, user account.Pair) account.Pair {
			must(t, account.UserGroups{Session: old.session}.Add(ctx, account.UserGroup{Name: group, Policies: []string{"read-only", "hide"}}))
			must(t, account.Users{Session: old.session}.Change(ctx, user.AccessKey, func(a *account.Access) { a.Groups = append(a.Groups, group) }))
			return user
		}
		erin, bob, cat := join("staff", old.addUser("erin@acme.example", "")), join("former", old.addUser("bob", "")), join("bound", old.addUser("cat", "*=r"))
		key, err := account.Users{Session: old.session}.AddKey(ctx, erin.AccessKey, account.KeySpec{Name: "app", AccessKey: "APPKEY"}, account.NewSecret())
		must(t, err)
		dir := old.backUp()

		// A copy in another bucket keeps the Deny for the members.
		must(t, old.restorePart(dir, backup.Request{ToBucket: "copy"}))
		old.want(200, key, "copy/open")
		old.want(403, key, "copy/secret")

		s := old.replace()
		_, err = s.restore(dir)
		must(t, err)
		s.want(403, key, "docs/open")
		s.confirm(held.Choice{Skip: []string{"user-group"}, OriginalGone: true})
		s.wantHeld("user-group/bound user-group/former user-group/staff")
		s.want(403, erin, "docs/open")
		s.want(200, cat, "docs/open")
		s.want(403, cat, "docs/secret")

		s.confirm(held.Choice{Revoke: []string{"user-group/former", "user-group/bound"}})
		s.wantHeld("")
		s.want(403, bob, "docs/open")
		for _, by := range []account.Pair{erin, key, cat} {
			s.want(200, by, "docs/open")
			s.want(403, by, "docs/secret")
		}
	})
}
