package identities

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// rig is a cluster, and the export that the next run imports.
type rig struct {
	account.Users
	t       *testing.T
	files   map[string]string
	buckets []string
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// edit changes the source.
func (r *rig) edit(file, old, replacement string) {
	r.t.Helper()
	if !strings.Contains(r.files[file], old) {
		r.t.Fatalf("%s lacks %s", file, old)
	}
	r.files[file] = strings.Replace(r.files[file], old, replacement, 1)
}

// run imports the export, and checks that the findings begin with the given texts, among others.
func (r *rig) run(wanted ...string) (lines []string) {
	r.t.Helper()
	e, err := Parse(archiveOf(r.files))
	r.must(err)
	r.must(Run(r.t.Context(), r.Session, e, &Options{
		Source: "old", Pair: account.Pair{AccessKey: "root", SecretKey: "root's secret"}, Buckets: r.buckets,
		AccountDetails: func(context.Context, string) ([]byte, error) { return []byte(`{"parentUser":"ann"}`), nil },
		Report:         func(f Finding) { lines = append(lines, fmt.Sprintf("%s %s: %s", f.Kind, f.Identity, f.Text())) },
	}))
	for _, want := range wanted {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, want) }) {
			r.t.Errorf("no finding begins with %q:\n%s", want, strings.Join(lines, "\n"))
		}
	}
	return lines
}

// wantNoChanges checks that another run changes nothing.
func (r *rig) wantNoChanges() {
	r.t.Helper()
	for _, line := range r.run() {
		if strings.HasPrefix(line, string(Updated)) || strings.HasPrefix(line, string(Extra)) {
			r.t.Errorf("a repeated run reports: %s", line)
		}
	}
}

// wantEnabled checks which users and keys exist and are enabled. It leaves out the stand-ins.
func (r *rig) wantEnabled(want ...string) {
	r.t.Helper()
	var got []string
	for user, err := range r.All(r.t.Context()) {
		if r.must(err); user.Disabled {
			continue
		}
		if !strings.Contains(user.Name, "-") {
			got = append(got, user.Name)
		}
		keys, err := r.Keys(r.t.Context(), user.Name)
		r.must(err)
		for _, k := range keys {
			if !k.Disabled {
				got = append(got, k.AccessKey)
			}
		}
	}
	if !slices.Equal(sortedSet(got), sortedSet(want)) {
		r.t.Errorf("%q are enabled, want %q", got, want)
	}
}

// rewrite changes a stored record.
func (r *rig) rewrite(prefix, name string, change func(record map[string]any)) {
	r.t.Helper()
	records := table.New[map[string]any](r.Session, reserved.Bucket, prefix)
	r.must(records.Update(r.t.Context(), name, func(record *map[string]any, _ foci.Version) (table.Action, error) {
		change(*record)
		return table.Put, nil
	}))
}

func (r *rig) keyOf(user string) account.Key {
	r.t.Helper()
	keys, err := r.Keys(r.t.Context(), user)
	if len(keys) != 1 {
		r.t.Fatalf("%s has the keys %+v (%v)", user, keys, err)
	}
	return keys[0]
}

func TestRun(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*rig){
		"source changes": followsTheSource, "revocations": keepsRevocations, "taken names": avoidsTakenNames,
		"changed Deny": disablesWithoutDeny, "other parents": disablesWithoutParent, "other buckets": fencesOtherBuckets,
		"full keyring": omitsKeysBeyondTheLimit, "unfinished key": ignoresUnfinishedKeys,
		"changed and disabled": disablesChangedIdentities, "changed and removed": disablesRemovedIdentities,
		"changed attachments": mergesAttachments, "changed key": narrowsChangedKeys, "changed secrets": replacesImportedSecrets,
		"changed Allow": disablesAfterConflicts, "accepted risk": keepsCorrectedUsers, "stand-in": revokesKeysOfStandIns,
		"earlier release": disablesWithoutBasis,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScenario(t, test)
		})
	}
}

func runScenario(t *testing.T, test func(*rig)) {
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		s := client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{})
		test(&rig{Users: account.Users{Session: s}, t: t, files: sampleFiles(), buckets: []string{"www"}})
	})
}

func followsTheSource(r *rig) {
	r.run("copied user ann", "copied user group staff", "copied service account ANNKEY")
	created := r.keyOf("ann").Created
	r.edit("svcaccts.json", `"on"`, `"off"`)
	r.edit("users.json", `,"bob":{"secretKey":"bob's secret","status":"enabled"}`, "")
	r.run("updated service account ANNKEY", "extra user bob")
	r.wantEnabled("ann")
	if !r.keyOf("ann").Created.Equal(created) {
		r.t.Error("a key with an unchanged secret was replaced")
	}

	r.files = sampleFiles()
	r.edit("users.json", "ann's secret", "ann's new secret")
	r.run("updated user ann", "updated user bob")
	r.wantEnabled("ann", "bob", "ANNKEY")

	r.edit("svcaccts.json", `"parent":"ann"`, `"parent":"bob"`)
	r.run("extra service account ANNKEY", "omitted service account ANNKEY")
	r.wantEnabled("ann", "bob")
}

func keepsRevocations(r *rig) {
	ctx := r.t.Context()
	r.run()
	r.must(r.RemoveKey(ctx, "ann", r.keyOf("ann").Name))
	r.must(r.Change(ctx, "bob", func(a *account.Access) { a.Disabled = true }))
	r.edit("users.json", "bob's secret", "bob's new secret")
	r.run("kept service account ANNKEY", "kept user bob")
	r.wantEnabled("ann")

	r.must(r.Remove(ctx, "ann"))
	r.edit("svcaccts.json", "ANNKEY", "NEWKEY")
	r.run("kept user ann")
	r.wantEnabled()
}

func avoidsTakenNames(r *rig) {
	ctx, policies := r.t.Context(), account.Policies{Session: r.Session}
	own := encodePolicy([]statement{{Effect: "Allow", Action: list{"s3:*"}, Resource: list{"*"}}})
	_, err := policies.Add(ctx, "www", own)
	r.must(err)
	r.must(r.Create(ctx, "ann", account.Access{Policies: []string{"www"}}, "another-secret"))
	before, err := r.Find(ctx, "ann")
	r.must(err)

	r.run("note policy www", "omitted user ann", "access service account ANNKEY: the key arrives disabled")
	r.wantEnabled("ann", "bob")
	r.edit("svcaccts.json", `"ANNKEY":{"parent":"ann"`, `"bob":{"parent":"ghost"`)
	if lines := r.run("omitted service account bob"); slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "ghost") }) {
		r.t.Errorf("an omitted key has got a stand-in: %q", lines)
	}
	ann, _ := r.Find(ctx, "ann")
	bob, _ := r.Find(ctx, "bob")
	if p, _ := policies.Get(ctx, "www"); p.Text != string(own) || ann.Version != before.Version || slices.Contains(bob.Policies, "www") {
		r.t.Errorf("the import has used or changed the identities of Foci: %+v, %+v, %+v", p, ann, bob)
	}
}

// If both stores have changed a policy, Foci lacks the source's Deny.
func disablesWithoutDeny(r *rig) {
	r.run()
	_, err := account.Policies{Session: r.Session}.Set(r.t.Context(), "careful", encodePolicy(nil))
	r.must(err)
	r.run("kept policy careful")
	r.wantEnabled("ann", "bob", "ANNKEY")
	r.edit("policies.json", "s3:DeleteObject", "s3:GetObject")
	r.run("access user ann: the user arrives disabled")
	r.wantEnabled("bob")
}

func disablesWithoutParent(r *rig) {
	const key = `%q:{"parent":%q,"secretKey":"key's secret","status":"on","claims":{"sa-policy":"inherited-policy"%s}}`
	r.files["svcaccts.json"] = fmt.Sprintf("{"+key+","+key+","+key+"}", "ROOT", "root", "", "GHOST", "ghost", "", "LDAP", "bob", `,"ldapUser":"bob"`)
	r.run("access service account GHOST", "access service account LDAP", "note user root")
	r.wantEnabled("ann", "bob", "ROOT")
	r.wantNoChanges()
}

// The keys that a user has created in Foci must not stop the import, which would delay the revocation of other keys.
func omitsKeysBeyondTheLimit(r *rig) {
	r.run()
	_, err := r.AddKey(r.t.Context(), "bob", account.KeySpec{Name: "own", Disabled: true}, account.NewSecret())
	r.must(err)
	r.rewrite(reserved.AccessKeys, "bob", func(ring map[string]any) { ring["keys"] = slices.Repeat(ring["keys"].([]any), account.MaxKeys) })
	r.edit("svcaccts.json", `"on"`, `"off"`)
	r.edit("svcaccts.json", `"ANNKEY"`, `"AAAKEY":{"parent":"bob","secretKey":"key's secret","status":"on"},"ANNKEY"`)
	r.run("omitted service account AAAKEY", "updated service account ANNKEY")
	r.wantEnabled("ann", "bob")
}

// An interrupted run can leave a key that has not got its access key. The source may remove that key before the next run.
func ignoresUnfinishedKeys(r *rig) {
	r.run()
	_, err := r.Session.Remove(r.t.Context(), reserved.Name(reserved.Users, "ANNKEY"))
	r.must(err)
	r.files["svcaccts.json"] = "{}"
	r.run()
	if !r.keyOf("ann").Revoked {
		r.t.Error("the unfinished key works")
	}

	r.files = sampleFiles()
	r.run("copied service account ANNKEY")
	if r.keyOf("ann").Revoked {
		r.t.Error("the unfinished key was not replaced")
	}
}

func fencesOtherBuckets(r *rig) {
	r.edit("policies.json", "www/*", "*")
	_, err := r.RegisterBucket(r.t.Context(), "earlier")
	r.must(err)
	r.run("note " + fenceIdentity)
	r.wantNoChanges()
	_, err = r.RegisterBucket(r.t.Context(), "later")
	r.must(err)
	r.run("access user bob: the user's policies also cover buckets that only Foci has: later")
	r.buckets = append(r.buckets, "earlier")
	r.run("access " + fenceIdentity)
}

func TestLargeInstallation(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	runScenario(t, importsLargeInstallations)
}

func importsLargeInstallations(r *rig) {
	const statement = `{"Effect":"Allow","Action":["s3:Get*"],"Resource":["arn:aws:s3:::team-%d/*"]}`
	var names, statements []string
	for i := range 65 {
		name := fmt.Sprint("team-", i)
		names, statements = append(names, name), append(statements, fmt.Sprintf(statement, i))
		r.edit("policies.json", "{", fmt.Sprintf(`{%q:{"Statement":[%s]},`, name, statements[i]))
		r.edit("groups.json", "{", fmt.Sprintf(`{%q:{"status":"enabled","members":["bob"]},`, name))
		r.edit("svcaccts.json", "{", fmt.Sprintf(`{"KEY%d":{"parent":"bob","secretKey":"key's secret","status":"off"},`, i))
	}
	r.edit("policies.json", "{", `{"long":{"Statement":[`+strings.Join(statements, ",")+"]},")
	r.edit("user_mappings.json", "removed", strings.Join(names, ","))
	r.edit("group_mappings.json", "careful", strings.Join(names, ","))
	for _, line := range r.run() {
		if strings.HasPrefix(line, string(Omitted)) {
			r.t.Error(line)
		}
	}
	r.wantEnabled("ann", "bob", "ANNKEY")
}
