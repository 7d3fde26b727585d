package clustercmd_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestApplyEndsOmittedGrants(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartNodes(t, 1, nil)
		dir := t.TempDir()
		apply := func(succeeds bool, pattern, text string, flags ...string) {
			t.Helper()
			clitest.WantOutput(t, succeeds, pattern, declared(t, dir, text, flags...)...)
		}
		policy := func(effect string) string {
			return `'{"Version":"2012-10-17","Statement":{"Effect":"` + effect + `","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/*"}}'`
		}
		clitest.Setenv(t, "ANN", "first-secret")
		clitest.MustRun(t, "user", "add", "bob", "--rights", "bobs=rw")
		clitest.MustRun(t, "user", "add", "cy", "--rights", "cys=rw")
		apply(true, "^no changes", "users: {cy: {rights: cys=rw}}") // A run without changes also records its settings.
		const users = "users: {ann: {secret: {env: ANN}}, bob: , cy: }\n"
		apply(true, "2 resources changed", "users: {ann: {secret: {env: ANN}, rights: docs=rw, policies: [read-only]}}\n"+
			"buckets: {docs: {quota: {bytes: 1MiB, objects: 5}, policy: "+policy("Allow")+"}}")

		omitting := users + "buckets: {docs: {quota: {bytes: 1MiB, objects: 5}}}"
		apply(true, "keeps 4 omitted settings", omitting)
		if status, _, stderr := clitest.Run(t, declared(t, dir, omitting, "--check")...); status != 5 || !strings.Contains(stderr, "user ann: an earlier declaration has set rights") {
			t.Fatalf("--check has the status %d, and says %s", status, stderr)
		}
		apply(false, "pass --yes", omitting, "--prune")
		apply(true, "3 resources changed", omitting, "--prune", "--yes")
		apply(true, "matches", omitting, "--prune", "--check")
		if printed, _ := clitest.MustRun(t, "export"); !strings.Contains(printed, "bobs=rw") || strings.Contains(printed, "docs=rw") ||
			strings.Contains(printed, "cys=rw") || strings.Contains(printed, "Allow") {
			t.Fatalf("after the prune, the cluster has\n%s", printed)
		}

		// A setting that has ended belongs to no declaration.
		clitest.MustRun(t, "user", "set", "ann", "--rights", "docs=r")
		apply(true, "matches", omitting, "--prune", "--check")

		apply(false, "(?s)quota.objects: 5 -> 0.*--accept-risks", "buckets: {docs: {quota: {bytes: 1MiB}}}", "--prune", "--yes")
		apply(true, "1 resource changed", "buckets: {docs: {policy: "+policy("Deny")+"}}")
		apply(true, "matches", users, "--prune", "--check") // No file has the section.
		apply(false, "(?s)policy is a protection.*--accept-risks", "buckets: {}", "--prune", "--yes")
		apply(true, "(?s)quota.bytes: 1MiB -> 0.*Deny", "buckets: {}", "--prune", "--accept-risks", "--yes")
		apply(true, "matches", "buckets: {docs: }", "--check")
	})
}

func TestInterruptedApplyRemembersItsGrants(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, d := startKeyed(t), new(declare.Declaration)
		if err := d.Add("file", "", []byte("users: {ann: {secret: {env: X}, rights: docs=rw}, bob: {secret: {env: X}}}")); err != nil {
			t.Fatal(err)
		}
		plan, err := declare.NewPlan(t.Context(), c.Client(), d, declare.Options{Timeout: time.Minute, Getenv: func(string) string { return "first-secret" }})
		if err != nil {
			t.Fatal(err)
		}
		clitest.MustRun(t, "user", "add", "bob", "--rights", "bobs=rw")
		if err := plan.Apply(t.Context()); err == nil {
			t.Fatal("the plan has created bob again")
		}
		clitest.WantOutput(t, true, `rights: docs=rw -> ""`, declared(t, t.TempDir(), "users: {ann: , bob: }", "--prune", "--yes")...)
	})
}

// publicBucket returns the declaration of a bucket with a public policy.
func publicBucket(name string) string {
	return "buckets: {" + name + `: {policy: '{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + name + `/*"}}'}}`
}

// The second run plans while the first run has recorded its grant, and has not yet created its bucket.
func TestConcurrentAppliesKeepEachOthersRecords(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startKeyed(t)
		planOf := func(text string) *declare.Plan {
			d := new(declare.Declaration)
			if err := d.Add("file", "", []byte(text)); err != nil {
				t.Fatal(err)
			}
			plan, err := declare.NewPlan(t.Context(), c.Client(), d, declare.Options{Timeout: time.Minute, AcceptRisks: true, Notify: func(string) {}})
			if err != nil {
				t.Fatal(err)
			}
			return plan
		}
		first := planOf(publicBucket("first"))
		recorded := first.Record(t.Context())
		second := planOf(publicBucket("second"))
		if err := errors.Join(recorded, first.Apply(t.Context()), second.Apply(t.Context())); err != nil {
			t.Fatal(err)
		}
		if omitted := planOf("buckets: {first: , second: }").Omitted; len(omitted) != 2 {
			t.Errorf("the omitted settings are %q", omitted)
		}
	})
}

func TestApplyTracksDeletedResources(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, dir := startKeyed(t), t.TempDir()
		apply := func(succeeds bool, pattern, text string, flags ...string) {
			t.Helper()
			clitest.WantOutput(t, succeeds, pattern, declared(t, dir, text, flags...)...)
		}
		apply(true, "2 resources changed", publicBucket("site")+"\nquotas: {team-: {bytes: 1KiB}}", "--yes", "--accept-risks")
		apply(false, "bucket site: an earlier declaration has set policy", "buckets: {}", "--check")
		clitest.WantOutput(t, true, "matches", declared(t, t.TempDir(), "buckets: {}", "--check")...) // Another file may be partial.
		apply(false, "(?s)quota is a protection.*--accept-risks", "quotas: {}", "--prune", "--yes")

		clitest.MustRun(t, "bucket", "rm", "site")
		clitest.MustRun(t, "bucket", "create", "site")
		d := declare.Call{AcceptRisks: true, Why: "an administrator"}
		policy := `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::site"}}`
		if _, err := declare.Buckets.Perform(t.Context(), cluster.Client(), declare.Change, "site", declare.Settings{"policy": policy}, d); err != nil {
			t.Fatal(err)
		}
		apply(true, "matches", "buckets: {}", "--prune", "--check") // No declaration has set anything in the new bucket.
	})
}
