//go:build unix

package clustercmd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	auditedSecret = "a-secret-of-alice"
	auditedToken  = "a-token-for-the-metrics"
)

// auditedNode is a node with a cluster key that foci serve runs in the working directory.
type auditedNode struct {
	t           *testing.T
	s3, metrics string
	stop        func()
	hangups     chan os.Signal
}

func serveAudited(t *testing.T) *auditedNode {
	t.Helper()
	t.Chdir(t.TempDir())
	addr, n := testports.Addr(t), &auditedNode{t: t, s3: testports.Addr(t), metrics: testports.Addr(t)}
	for name, text := range map[string]string{
		"nodes.toml": fmt.Sprintf("cluster = 'foci'\n[[node]]\nname = 'a'\naddr = ['%s:2-0']\n[[node.backend]]\ngroup = 1\n", addr),
		"foci.toml":  fmt.Sprintf("name = 'a'\nkey = 'cluster.key'\nmetrics = %q\nmetrics_token = 'token'\n[s3]\nlisten = %q\n", n.metrics, n.s3),
		"token":      auditedToken, "secret": auditedSecret, "deny": "name client/thief\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	clitest.MustRun(t, "init", "--nodes", "nodes.toml", "--out", "layout.json")
	n.hangups = make(chan os.Signal)
	_, n.stop = serveReloading(t, n.hangups)
	clitest.Setenv(t, "FOCI_REMOTE", addr)
	clitest.Setenv(t, "FOCI_CREDENTIAL", "admin.credential")
	return n
}

// send sends a request, signed unless access is empty, and returns the response's body.
func (n *auditedNode) send(status int, access, secret, method, url, body string, header ...string) string {
	n.t.Helper()
	r, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+url, strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	if r.Close = true; access != "" {
		sigv4.Sign(r, access, secret, "UNSIGNED-PAYLOAD", time.Now())
	}
	res, err := bubble.Client(n.t).Do(r)
	if err != nil {
		n.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status {
		n.t.Fatalf("%s %s: status %d, want %d: %s %v", method, url, res.StatusCode, status, text, err)
	}
	return string(text)
}

// auditLines returns a file's text, and a summary of each of its lines.
func auditLines(t *testing.T, path string) (text, summary string) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		var e audit.Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		own := e.Interface == audit.Process || e.Address == "local" && strings.HasPrefix(e.Principal, "node/")
		if e.Time.IsZero() || !own && !strings.HasPrefix(e.Address, "127.") {
			t.Errorf("the time or the address is missing in %s", line)
		}
		if e.Claimed != "" {
			e.Principal += "claims " + e.Claimed
		}
		if e.Interface != audit.S3 {
			e.Reason = ""
		}
		summary += strings.Join(strings.Fields(fmt.Sprintln(e.Interface, e.Action, e.Principal, e.Bucket, e.Key, e.Outcome, e.Reason)), " ") + "\n"
	}
	return string(data), summary
}

// expect stops the node, and checks that a file has the wanted lines and none of the forbidden texts.
func (n *auditedNode) expect(path string, want []string, forbidden ...string) (text string) {
	n.t.Helper()
	n.stop()
	text, summary := auditLines(n.t, path)
	for _, line := range want {
		if !strings.Contains(summary, line+"\n") {
			n.t.Errorf("%s lacks %q", path, line)
		}
	}
	for _, s := range append(forbidden, auditedSecret, auditedToken, "sealed") {
		if strings.Contains(text, s) {
			n.t.Errorf("%s contains %q", path, s)
		}
	}
	n.t.Log(text)
	return text
}

func TestAuditOfChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := serveAudited(t)
		clitest.MustRun(t, "bucket", "create", "photos", "--compress=off") // The setting needs a layout change.
		clitest.MustRun(t, "bucket", "set", "photos", "--quota-bytes", "1GiB")
		clitest.MustRun(t, "bucket", "set", "photos", "--groups", "1")
		clitest.MustRun(t, "user", "add", "alice", "--rights", "*=rw", "--secret", "secret")
		clitest.MustRun(t, "put", "photos/allowed-native", "token")
		n.send(200, "alice", auditedSecret, "PUT", n.s3+"/photos/allowed-s3", "content")
		n.send(200, "alice", auditedSecret, "PUT", n.s3+"/music", "")
		n.send(204, "alice", auditedSecret, "PUT", n.s3+"/music?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
		clitest.MustRun(t, "bucket", "set", "photos", "--quota-bytes", "0") // The write right cannot remove a bucket with a quota.
		n.send(409, "alice", auditedSecret, "DELETE", n.s3+"/photos", "")
		n.send(403, "", "", "PUT", n.s3+"/stranger", "")
		clitest.MustRun(t, "bucket", "rm", "music")
		clitest.MustRun(t, "user", "rm", "alice")
		clitest.MustRun(t, "scrub")
		clitest.MustRun(t, "gc")
		n.hangups <- syscall.SIGHUP
		testwait.True(t, time.Minute, "the reload to be logged", func() bool {
			text, _ := os.ReadFile("audit/changes.log")
			return strings.Contains(string(text), "node.reload")
		})
		text := n.expect("audit/changes.log", []string{
			"process node.start ok",
			"native bucket.create client/admin photos ok",
			"native bucket.set client/admin photos ok",
			"native layout.groups client/admin photos ok",
			"native user.set client/admin foci.s3 user/alice ok",
			"s3 CreateBucket client/alice music ok",
			"s3 PutBucketTagging client/alice music ok",
			"s3 DeleteBucket client/alice photos failed BucketNotEmpty",
			"native record.remove client/admin foci.s3 tags/music ok",
			"native user.remove client/admin foci.s3 user/alice ok",
			"native task.scrub client/admin ok",
			"native task.gc client/admin ok",
			"process node.stop ok",
		}, "allowed-", "stranger")
		if !strings.Contains(text, `"quota_bytes":1073741824`) || !strings.Contains(text, `"rights":"*=rw"`) {
			t.Error("the quota or the user's rights are missing")
		}
	})
}

func TestAuditOfDenials(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		n := serveAudited(t)
		clitest.MustRun(t, "put", "photos/allowed", "token")
		clitest.MustRun(t, "user", "add", "alice", "--secret", "secret", "--rights", "photos=r")
		clitest.MustRun(t, "client-credential", "reader", "--key", "cluster.key", "--rights", "photos=r", "--out", "reader")
		clitest.MustRun(t, "client-credential", "thief", "--rights", "*=rw", "--key", "cluster.key", "--out", "thief")
		clitest.MustRun(t, "get", "photos/allowed", "--credential", "reader")
		for _, args := range []string{"get music/song --credential reader", "scrub --credential reader", "layout groups 1 --credential reader", "get photos/a --credential thief"} {
			if status, _, _ := clitest.Run(t, strings.Fields(args)...); status == command.StatusDone {
				t.Fatalf("foci %s succeeded", args)
			}
		}
		n.send(200, "alice", auditedSecret, "GET", n.s3+"/photos/allowed", "")
		n.send(403, "alice", auditedSecret, "PUT", n.s3+"/photos/a%0Ab", "")
		n.send(403, "alice", "wrong", "GET", n.s3+"/photos/wrong", "")
		n.send(403, auditedSecret, "alice", "GET", n.s3+"/photos/swapped", "")
		n.send(403, "", "", "GET", n.s3+"/photos/twice%3FX-Amz-Signature=5ec7e7", "")
		n.send(400, "", "", "GET", n.s3+"/photos/presigned?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Signature=5ec7e7", "")
		n.send(200, "alice", auditedSecret, "POST", n.s3+"/photos?delete", "<Delete><Object><Key>one</Key></Object></Delete>")
		n.send(401, "", "", "GET", n.metrics+"/metrics", "", "Authorization", "Bearer 5ec7e7")
		testwait.True(t, time.Minute, "the metric to count lines", func() bool {
			text := n.send(200, "", "", "GET", n.metrics+"/metrics", "", "Authorization", "Bearer "+auditedToken)
			return strings.Contains(text, `foci_audit_dropped_total{file="denied"} 0`) && !strings.Contains(text, `foci_audit_written_total{file="denied"} 0`)
		})
		n.expect("audit/denied.log", []string{
			"native query client/reader music song",
			"native status client/reader",
			"native change client/reader",
			"native handshake client/thief",
			"s3 PutObject client/alice photos a b AccessDenied",
			"s3 GetObject claims client/alice photos wrong SignatureDoesNotMatch",
			"s3 GetObject claims client/a-s… photos swapped SignatureDoesNotMatch",
			"s3 GetObject photos twice?X-Amz-Signature=REDACTED AccessDenied",
			"s3 GetObject photos presigned AuthorizationQueryParametersError",
			"s3 DeleteObjects client/alice photos one AccessDenied",
			"metrics GET /metrics",
		}, "allowed", "5ec7e7")
	})
}

// A mount opens its file system with volume.Open. The node logs the requests that the mount's credential
// does not allow.
func TestAuditOfDeniedMount(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := serveAudited(t)
		clitest.MustRun(t, "fs", "create", "home")
		for name, rights := range map[string]string{"stranger": "photos=rw", "reader": "home=r"} {
			clitest.MustRun(t, "client-credential", name, "--key", "cluster.key", "--rights", rights, "--out", name)
			c, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: []string{clitest.Env(t)["FOCI_REMOTE"]}, Credential: name})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := volume.Open(t.Context(), c, "home", volume.Options{}); !errors.Is(err, foci.Denied) {
				t.Errorf("%s mounts with %v, want %v", name, err, foci.Denied)
			}
			_ = c.Close()
		}
		n.expect("audit/denied.log", []string{"native query client/stranger home super", "native prepare client/reader home counter"})
	})
}

// One node logs a change of the layout, and each replica logs a change of a user.
func TestAuditOnSeveralNodes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var dirs [3]string
		var logs [3]*audit.Log
		for i := range logs {
			dirs[i] = t.TempDir()
			if err := audit.Check(dirs[i]); err != nil {
				t.Fatal(err)
			}
			logs[i] = audit.New(audit.Config{Dir: dirs[i]})
		}
		c := clitest.StartNodes(t, len(logs), func(i int, cfg *node.Config) { cfg.Audit = logs[i] })
		clitest.MustRun(t, "bucket", "create", "photos", "--compress=off") // The setting needs a layout change.
		clitest.MustRun(t, "user", "add", "alice")
		var all string
		for i, log := range logs {
			if err := c.Nodes[i].Close(); err != nil {
				t.Fatal(err)
			}
			log.Close()
			_, summary := auditLines(t, dirs[i]+"/changes.log")
			all += summary
		}
		if strings.Count(all, "bucket.create photos ok") != 1 || strings.Count(all, "user.set foci.s3 user/alice ok") < 2 {
			t.Errorf("the nodes have logged\n%s", all)
		}
	})
}

func TestUnusableAuditSettingsAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for setting, want := range map[string]string{"dir = 'foci.toml/audit'": "cannot write the audit log", "keep = -1": "audit.keep", "max_size = '1KiB'": "audit.max_size"} {
		if err := os.WriteFile("foci.toml", []byte("[audit]\n"+setting), 0o600); err != nil {
			t.Fatal(err)
		}
		if status, _, errs := clitest.Run(t, "serve"); status == command.StatusDone || !strings.Contains(errs, want) {
			t.Errorf("%s: status %d: %s", setting, status, errs)
		}
	}
}

func TestRunningNodeGetsAMasterKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := serveAudited(t)
		clitest.WantOutput(t, true, "no node has a master key", "master-key", "ls")
		path := filepath.Join(t.TempDir(), "master.key")
		initial := clitest.ReadFile(t, "master.key") // from foci init
		clitest.WriteFile(t, path, initial)
		config := append(clitest.ReadFile(t, "foci.toml"), "[encryption]\nmaster_key_file = '"+path+"'\n"...)
		clitest.WriteFile(t, "foci.toml", config)
		n.hangups <- syscall.SIGHUP
		clitest.Until(t, "the reload", func() error {
			if out, _ := clitest.MustRun(t, "master-key", "ls"); !strings.Contains(out, "unused") {
				return errors.New(out)
			}
			return nil
		})
		clitest.MustRun(t, "put", "photos/a", "nodes.toml", "--encrypt", "--credential", "client.credential")
		clitest.MustRun(t, "master-key", "create", "--next", "--master-key-file", path)
		clitest.WantOutput(t, false, "admin", "master-key", "rotate", "--credential", "client.credential")
		clitest.MustRun(t, "master-key", "rotate")
		n.stop()
		text, _ := auditLines(t, filepath.Join("audit", "changes.log"))
		for _, action := range []string{"key.reload", "key.first_use", "key.rotate"} {
			if !strings.Contains(text, `"action":"`+action+`"`) {
				t.Errorf("the audit log lacks %s:\n%s", action, text)
			}
		}
		if strings.Contains(text, string(initial[len(initial)-33:len(initial)-1])) {
			t.Error("the audit log contains the master key")
		}
	})
}
