package account

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
)

func testImport(t *testing.T, r *rig) {
	ctx, groups, policies := t.Context(), UserGroups{r.Session}, Policies{r.Session}
	const secret = "a secret with spaces"
	write := map[string]func(name string, m Import) error{
		"policy": func(name string, m Import) error { return policies.Import(ctx, name, allowAll, m) },
		"group":  func(name string, m Import) error { return groups.Import(ctx, UserGroup{Name: name}, m) },
		"user":   func(name string, m Import) error { return r.Users.Import(ctx, name, Access{}, secret, m) },
		"key": func(name string, m Import) error {
			return r.ImportKey(ctx, "owner", KeySpec{Name: name, AccessKey: "K" + name}, secret, m)
		},
	}
	read := map[string]func(name string) (Import, error){
		"policy": func(name string) (Import, error) { return policies.Imported(ctx, name, "minio") },
		"group":  func(name string) (Import, error) { return groups.Imported(ctx, name, "minio") },
		"user":   func(name string) (Import, error) { return r.Imported(ctx, name, "minio") },
		"key":    func(name string) (Import, error) { return r.ImportedKey(ctx, "owner", "K"+name, "minio") },
	}
	first, second := Import{Source: "minio", State: "1"}, Import{Source: "minio", State: "2"}
	check(t, write["user"]("owner", first))
	for _, put := range write {
		check(t, put("other", Import{Source: "minio"}))
		for _, name := range []string{"kept", "changed", "removed"} {
			check(t, put(name, first))
		}
	}
	must(policies.Set(ctx, "changed", denyDeletes))(t)
	check(t, groups.Change(ctx, "changed", func(g *UserGroup) error { g.Disabled = true; return nil }))
	check(t, r.Renew(ctx, "changed", NewSecret(), Rotation{}))
	check(t, r.SetKeyDisabled(ctx, "owner", "changed", true))
	check(t, policies.Remove(ctx, "removed"))
	check(t, groups.Remove(ctx, "removed"))
	check(t, r.Remove(ctx, "removed"))
	check(t, r.RemoveKey(ctx, "owner", "removed"))
	for kind, put := range write {
		check(t, put("kept", second))
		if m := must(read[kind]("kept"))(t); m != second {
			t.Errorf("the updated %s has the provenance %+v", kind, m)
		}
		wantError(t, put("other", Import{Source: "elsewhere"}), ErrNotImported, "")
		for name, cause := range map[string]error{"changed": ErrChangedSinceImport, "removed": ErrRemovedName} {
			wantError(t, put(name, second), cause, name)
			wantError(t, errorOf(read[kind](name)), cause, name)
		}
	}
	r.client(Pair{"kept", secret})
	r.client(Pair{"Kkept", secret})

	expired := KeySpec{Name: "expired", AccessKey: "EXPIRED", Expires: r.now.Add(-time.Hour)}
	check(t, r.ImportKey(ctx, "owner", expired, secret, first))
	wantError(t, errorOf(r.authenticate(Pair{"EXPIRED", secret})), ErrExpired, "")
	wantError(t, r.Users.Import(ctx, "boss", Access{Rights: r.rights("admin")}, secret, first), foci.Invalid, "admin")
	r.addUser("local", "*=rw")
	wantError(t, write["user"]("local", first), ErrNotImported, "")
	wantError(t, r.ImportKey(ctx, "local", KeySpec{Name: "new", AccessKey: "NEW"}, secret, first), ErrNotImported, "")
}
