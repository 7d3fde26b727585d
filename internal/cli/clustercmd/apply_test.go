package clustercmd_test

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

// declared writes a declaration into dir, and returns the command that applies it.
func declared(t *testing.T, dir, text string, flags ...string) []string {
	path := filepath.Join(dir, "cluster.yaml")
	clitest.WriteFile(t, path, []byte(text))
	return append([]string{"apply", "-f", path}, flags...)
}

func TestExportAppliesToAnEmptyCluster(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	o, dir := startOffsite(t), t.TempDir()
	hook := bubble.Server(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	o.must(os.Mkdir(filepath.Join(dir, "secrets"), 0o700))
	for _, name := range []string{"user-ann", "user-logger", "key-SHOPKEY", "client-secret-corp", "destination-hook"} {
		clitest.WriteFile(t, filepath.Join(dir, "secrets", name), []byte("hunter2-and-more-text\r\n"))
	}
	clitest.WriteFile(t, filepath.Join(dir, "secrets", "destination-offsite"), clitest.ReadFile(t, o.secret))
	clitest.Setenv(t, "ANN", "hunter2-and-more-text")
	text := string(clitest.ReadFile(t, "../../operate/declare/testdata/everything.yaml"))
	text = strings.NewReplacer("STORE", o.URL, "HOOK", hook.URL).Replace(text)
	for i := range 2 {
		o.startNode(func(_ int, cfg *node.Config) { cfg.MasterKeys = keyring.Generate("default") })
		diff, _ := clitest.MustRun(t, declared(t, dir, text, "--accept-risks", "--yes")...)
		clitest.WantOutput(t, true, "^no changes", declared(t, dir, text)...)
		printed, _ := clitest.MustRun(t, "export")
		if strings.Contains(diff+printed, "hunter2") || strings.Contains(diff+printed, "\u202e") {
			t.Fatalf("the output has a secret or a control character:\n%s%s", diff, printed)
		}
		if i == 1 && printed != text {
			t.Fatalf("the second cluster prints\n%s\nwant\n%s", printed, text)
		}
		text = printed
	}
	clitest.WantOutput(t, true, `"disabled":true`, "export", "--json")
	changeEverything(t, dir, hook.URL)
	clitest.WantOutput(t, true, "12 resources changed", declared(t, dir,
		"{policies: {}, user_groups: {}, roles: {}, providers: {}, mirrors: {}, backups: {}, alerts: {}, users: {logger: }, buckets: {docs: {acl: []}}}", "--prune", "--accept-risks", "--yes")...)
}

// changeEverything changes each kind of resource in a cluster that has the state of everything.yaml.
func changeEverything(t *testing.T, dir, hook string) {
	clitest.Setenv(t, "OTHER", "another-long-secret")
	before, _ := clitest.MustRun(t, "export")
	for text, want := range map[string]string{
		`backups: {b: {repository: "dest://offsite/missing"}}`:                   "nothing was changed: .*backup b",
		"providers: {corp: {blocked: []}}":                                       "risk: a block is removed",
		"providers: {corp: {blocked: [mallory, trudy]}}":                         "risk: a newly blocked person",
		"mirrors: {m: {bucket: logs, destination: offsite}}\n" + wrongKeyPair(t): "nothing was changed: .*mirror m",
	} {
		clitest.WantOutput(t, false, want, declared(t, dir, text+"\nroles: {early: }")...)
	}
	clitest.WantOutput(t, false, "risk: people's keys get a shorter lifetime", declared(t, dir, "roles: {staff: {max_key_duration: 15m}}")...)
	if after, _ := clitest.MustRun(t, "export"); after != before {
		t.Fatalf("refused declarations have changed the cluster:\n%s", after)
	}
	text := strings.ReplaceAll(string(clitest.ReadFile(t, "../../operate/declare/testdata/changes.yaml")), "HOOK", hook)
	clitest.WantOutput(t, true, "14 resources changed", declared(t, dir, text, "--accept-risks", "--yes")...)
	clitest.WantOutput(t, true, "^no changes", declared(t, dir, text)...)
	clitest.WantOutput(t, true, `(?s)requests_per_second: 50\n.*bytes: 10GiB\n.*index: index.html\n.*bytes_per_second: 1MiB\n.*last: 3\n`, "export")
}

// wrongKeyPair returns a section that gives the destination offsite a key pair that its store refuses.
func wrongKeyPair(t *testing.T) string {
	clitest.Setenv(t, "WRONG", "nobody\nwrong-secret-key")
	return "destinations: {offsite: {secret: {env: WRONG}}}"
}

func TestApplyErasureAndMirrorToACluster(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, dir := clitest.StartNodes(t, 3, nil), t.TempDir()
		object := filepath.Join(dir, "object")
		clitest.WriteFile(t, object, []byte("other data"))
		clitest.MustRun(t, "put", "taken/key", object)
		mirror := "destinations: {far: {kind: foci, address: '" + c.Addrs[0] + "'}}\nmirrors: {m: {bucket: plain, destination: far, destination_bucket: "
		clitest.WantOutput(t, false, "nothing was changed: .*holds other data", declared(t, dir, mirror+"taken}}\nbuckets: {plain: }")...)
		for _, text := range []string{
			mirror + "copy}}\nbuckets: {plain: , coded: {erasure: 2+1, erasure_min_size: 64KiB}}",
			"buckets: {plain: {erasure: 2+1}}",
		} {
			clitest.WantOutput(t, false, "--accept-risks", declared(t, dir, text)...)
			clitest.MustRun(t, declared(t, dir, text, "--accept-risks", "--yes")...)
			clitest.WantOutput(t, true, "^no changes", declared(t, dir, text)...)
		}
	})
}

func TestApplyRepairsAnInterruptedRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, dir := startKeyed(t), t.TempDir()
		cl, key := c.Client(), c.key
		d := container.Declaration{Users: []container.User{{Name: "chart", Rights: "*=rw", Secret: "the-chart-secret"}}}
		if err := d.Apply(t.Context(), cl, auth.FixedKeys(key), slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		clitest.WantOutput(t, true, "(?s)^no changes.*user chart is not pruned", declared(t, dir, "users: {}", "--prune", "--yes")...)

		const barrier = "foci-apply-in-progress"
		path := filepath.Join(dir, "policy.json")
		clitest.WriteFile(t, path, []byte(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"s3:*","Resource":"*"}}`))
		clitest.MustRun(t, "policy", "add", barrier, path)
		err := account.Users{Session: cl.Session(client.SessionOptions{})}.Change(t.Context(), "chart", func(a *account.Access) { a.Policies = []string{barrier} })
		if err != nil {
			t.Fatal(err)
		}
		clitest.WantOutput(t, true, "user chart is denied everything", declared(t, dir, "users: {chart: }")...)
		clitest.MustRun(t, declared(t, dir, "users: {chart: {policies: [read-only]}}")...)
		if printed, _ := clitest.MustRun(t, "export"); strings.Contains(printed, barrier) {
			t.Fatalf("the barrier is left:\n%s", printed)
		}
	})
}

func TestApplyChanges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		dir := t.TempDir()
		apply := func(succeeds bool, pattern, text string, flags ...string) {
			t.Helper()
			clitest.WantOutput(t, succeeds, pattern, declared(t, dir, text, flags...)...)
		}
		clitest.Setenv(t, "ANN", "first-secret")
		const mixed = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"},{"Effect":"Deny","Action":"s3:PutObject","Resource":"*"}]}`
		const base = "policies: {p: {document: '" + mixed + "'}}\nusers: {ann: {secret: {env: ANN}, rights: aaa=r}}\nroles: {r: {rights: aaa=r}}\n"
		empty, _ := clitest.MustRun(t, "export")
		apply(false, `line 4, column \d+: alerts x: there is no destination`, base+"alerts: {x: }")
		apply(false, `line 7, column 10: bucket aaa: .*Statment`, base+"buckets:\n  aaa:\n    policy: |\n        {\"Statment\": 1, \"Statement\": []}")
		apply(false, "may not list", base+"buckets: {bbb: {logging: {target_bucket: bbb, user: ann}}}")
		apply(false, "--accept-risks", base+"buckets: {aaa: {versioning: enabled}}", "--yes")
		const gap = `{"Statement": {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::aaa/*"`
		apply(true, "add s3:DeleteObjectVersion", "policies: {p: {document: '"+gap+"}}'}}", "--dry-run")
		apply(true, "add s3:DeleteObjectVersion", "buckets: {aaa: {policy: '"+gap+`, "Principal": "*"}}'}}`, "--dry-run")
		apply(true, "3 resources would change", base, "--dry-run")
		if now, _ := clitest.MustRun(t, "export"); now != empty {
			t.Fatalf("refused declarations have changed the cluster:\n%s", now)
		}
		apply(true, "3 resources changed", base)
		apply(true, `^~ user ann\n    policies: \[\] -> \[p\]\n~ role r\n    rights: aaa=r -> bbb=r\n`, "users: {ann: {policies: [p]}}\nroles: {r: {rights: bbb=r}}")
		apply(true, "^no changes", "policies: {p: }", "--prune")
		apply(false, "cannot be pruned, because user ann", "policies: {}", "--prune", "--yes")
		apply(false, "pass --yes", "roles: {}", "--prune")
		clitest.Setenv(t, "ANN", "second-secret")
		apply(true, "risk: the user's present secrets", "users: {ann: {secret: {env: ANN}}}", "--accept-risks", "--yes")
		apply(true, "^no changes", "users: {ann: {secret: {env: ANN}, rights: aaa=r, policies: [p]}}")
	})
}

// writeTeams writes the declarations of two teams into separate directories, each with its own secret.
func writeTeams(t *testing.T) (write func(name, text string) string, red, blue string) {
	root := t.TempDir()
	write = func(name, text string) string {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		clitest.WriteFile(t, path, []byte(text))
		return path
	}
	write("red/secrets/red.json", "the-secret-of-red")
	write("blue/key", "the-secret-of-blue")
	red = write("red/users.yaml", "users: {red: {secret: {file: secrets/red.json}}}")
	blue = write("blue/users.YML", "roles: {both: {users: [red, blue]}}\nusers: {blue: {secret: {file: key}}}")
	return write, red, blue
}

func TestApplyUsesEveryFile(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartNodes(t, 1, nil) // A whole server has a first user, which --prune would report.
		write, red, blue := writeTeams(t)
		redDir, blueDir := filepath.Dir(red), filepath.Dir(blue)
		clitest.WantOutput(t, true, "3 resources changed", "apply", "-f", red, "-f", blue)
		clitest.WantOutput(t, true, "^no changes.*\n$", "apply", "-f", red, "-f", blue, "--prune", "--yes")

		write("red/.#users.yaml", "an editor's lock")
		write("red/README.md", "notes")
		write("red/more.json", `{"buckets": {"reds": {}}}`)
		clitest.WantOutput(t, true, `^\+ bucket reds\n(.*\n)*1 resource changed\n$`, "apply", "-f", blueDir, "-f", redDir, "-f", red, "--prune", "--yes")

		clash := write("clash.yaml", "\nusers: {red: {rights: '*=rw'}}")
		clitest.WantOutput(t, false, `clash.yaml: line 2, column 9: users: "red" is also declared in .*users.yaml, line 1`, "apply", "-f", red, "-f", clash)
		wrong := write("wrong.yaml", "roles: {r: {users: [nobody]}}")
		clitest.WantOutput(t, false, `^foci: \S*wrong.yaml: line 1, column 20: role r`, "apply", "-f", wrong, "-f", red)
		clitest.WantOutput(t, false, "has no .yaml", "apply", "-f", red, "-f", t.TempDir(), "--prune", "--yes")
		clitest.WantOutput(t, false, "give the declaration", "apply", "-f", "", "-f", red, "--prune", "--yes")

		nested := filepath.Dir(write("red/a/b/roles.yaml", "roles: {}"))
		clitest.WantOutput(t, true, "warning: .*roles.yaml is in a subdirectory", "apply", "-f", redDir)
		clitest.WantOutput(t, false, "--prune could remove", "apply", "-f", redDir, "-f", blue, "--prune", "--yes")
		clitest.WantOutput(t, true, "^no changes.*\n$", "apply", "-f", redDir, "-f", nested, "-f", blue, "--prune", "--yes")
	})
}

func TestApplyReportsDriftAndKeepsAUserDisabled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		clitest.Setenv(t, "ANN", "first-secret")
		apply := declared(t, t.TempDir(), "users: {ann: {secret: {env: ANN}, disabled: false}}")
		want := func(status int, flags ...string) {
			t.Helper()
			if got, out, errs := clitest.Run(t, slices.Concat(apply, flags)...); got != status {
				t.Fatalf("%v: status %d, want %d:\n%s%s", flags, got, status, out, errs)
			}
		}
		want(0)
		clitest.MustRun(t, "user", "disable", "ann")
		want(2, "--yes")
		want(0, "--dry-run")
		want(5, "--check", "--accept-risks", "--yes")
		want(5, "--check", "--json")
		want(0, "--accept-risks", "--yes")
		want(0, "--check")
	})
}
