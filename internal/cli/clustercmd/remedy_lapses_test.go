package clustercmd_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	resumeAdvice    = "end the pause with foci jobs resume"
	removeJobAdvice = "obsolete, remove it with foci jobs rm"
	failbackAdvice  = "complete the failback with foci mirror failback"
	bandwidthAdvice = "lift any limit with foci mirror set"
	restoreAdvice   = "otherwise resume it with foci restore"
	syncAdvice      = "synchronize the disks with foci repair run"
)

// lapseWatch follows the findings of one kind.
type lapseWatch struct {
	t    *testing.T
	kind doctor.Kind
	// examine replaces foci doctor unless it is nil. A test uses it to evaluate real reports at a later time.
	examine func() []doctor.Finding
}

// await waits for exactly one finding with the given text in its description. An empty text waits for no finding.
func (w lapseWatch) await(why string) (found []doctor.Finding) {
	w.t.Helper()
	clitest.Until(w.t, fmt.Sprintf("the finding %s: %q", w.kind, why), func() error {
		if w.examine != nil {
			found = w.examine()
			noteFindings(w.t, found)
		} else {
			found = awaitFindings(w.t, "foci doctor", func([]doctor.Finding) bool { return true })
		}
		found = slices.DeleteFunc(found, func(f doctor.Finding) bool { return f.Kind != w.kind })
		if len(found) != min(len(why), 1) || why != "" && !strings.Contains(found[0].Why, why) {
			return fmt.Errorf("the findings are %+v", found)
		}
		return nil
	})
	return found
}

// follow runs the commands that the findings print for the advice, and waits for the findings to end.
func (w lapseWatch) follow(found []doctor.Finding, advice ...string) {
	w.t.Helper()
	lines := remedyTest{advice: advice}.commands(found)
	if len(lines) != len(advice) {
		w.t.Fatalf("%+v lacks the advice %q", found, advice)
	}
	for _, line := range lines {
		clitest.MustRun(w.t, strings.Fields(line)...)
	}
	w.await("")
}

func (c *keyedCluster) jobStore() job.Store {
	return job.Store{Session: client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{Timeout: time.Minute})}
}

// examineAged returns a function that examines a job, after the callback age has backdated the job's timestamps.
func (c *keyedCluster) examineAged(name string, age func(*job.Status)) func() []doctor.Finding {
	store := c.jobStore()
	return func() []doctor.Finding {
		s, err := store.Status(c.t.Context(), name)
		if err != nil {
			c.t.Fatal(err)
		}
		age(&s)
		return doctor.Jobs([]job.Status{s})
	}
}

func TestLapsedMirrorAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		second, c := clitest.StartServers(t, 1), startKeyed(t)
		file, content := filepath.Join(t.TempDir(), "doc"), make([]byte, 16<<20)
		_, _ = rand.Read(content)
		clitest.WriteFile(t, file, content)
		clitest.MustRun(t, "bucket", "create", "photos")
		clitest.MustRun(t, "destination", "add", "site-b", "foci", second.Addrs[0], "--secret", second.Credential())
		clitest.MustRun(t, "mirror", "add", "photos", "site-b", "--bandwidth", "64KiB")
		clitest.MustRun(t, "mirror", "wait", "photos", "--timeout", "3m")
		clitest.MustRun(t, "put", "photos/a", file)
		later := time.Now().Add(6 * time.Hour)
		lag := lapseWatch{t, doctor.LaggingMirror, c.examineAged("photos", func(s *job.Status) { s.Lag = later.Sub(s.Through) })}
		lag.follow(lag.await("may lack the changes of the last 6h"), bandwidthAdvice)

		pause := lapseWatch{t: t, kind: doctor.PausedJob}
		clitest.MustRun(t, "mirror", "pause", "photos")
		pause.follow(pause.await("has paused the job"), resumeAdvice)

		// An interrupted failback leaves this definition behind.
		if _, err := c.jobStore().Update(t.Context(), "photos", func(j *job.Job) error {
			j.Paused, j.Failback.Active = true, true
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		pause.follow(pause.await("a failback is unfinished"), failbackAdvice, resumeAdvice)

		clitest.MustRun(t, "mirror", "pause", "photos")
		pause.follow(pause.await("has paused the job"), removeJobAdvice)
	})
}

// closingListener closes every new connection while down is set.
type closingListener struct {
	net.Listener
	down atomic.Bool
}

func (l *closingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || !l.down.Load() {
			return conn, err
		}
		_ = conn.Close()
	}
}

// The webhook dies while the cluster has nothing to report.
func TestLapsedAlertsAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Webhook-Id") == "" {
				t.Errorf("the webhook got a %s request that is not a message", r.Method)
			}
		})
		c := startKeyed(t)
		listener := &closingListener{Listener: c.listenForWebhook()}
		hook := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
		hook.StartTLS()
		t.Cleanup(hook.Close)
		secret, ca := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "ca")
		clitest.WriteFile(t, secret, []byte("a signing key for the webhook"))
		clitest.WriteFile(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw}))
		clitest.MustRun(t, "destination", "add", "chat", "webhook", hook.URL, "--secret", secret, "--ca", ca)
		clitest.MustRun(t, "alerts", "add", "chat", "--interval", "1s")
		clitest.Until(t, "the first round", func() error {
			if s, err := c.jobStore().Status(t.Context(), "alerts-chat"); err != nil || s.State.CursorTime.IsZero() {
				return errors.Join(err, errors.New(s.Reason))
			}
			return nil
		})

		stuck := lapseWatch{t, doctor.StuckJob, c.examineAged("alerts-chat", func(s *job.Status) {
			s.State.ProblemSince = s.State.ProblemSince.Add(-job.StuckAfter)
			*s = job.StatusOf(s.Job, s.State, time.Now())
		})}
		listener.down.Store(true)
		stuck.await("cannot reach the webhook")
		listener.down.Store(false)
		stuck.await("")

		pause := lapseWatch{t: t, kind: doctor.PausedJob}
		clitest.MustRun(t, "jobs", "pause", "alerts-chat")
		pause.follow(pause.await("has paused the job"), resumeAdvice)
	})
}

func TestUnfinishedRestoreAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, file := t.TempDir(), filepath.Join(t.TempDir(), "doc")
		clitest.WriteFile(t, file, []byte(keptContent))
		clitest.StartNodes(t, 1, nil)
		clitest.MustRun(t, "put", "docs/kept", file)
		clitest.MustRun(t, "backups", "create", "--plain", dir)

		// The restore is interrupted during its first write.
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		var restoring atomic.Bool
		clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) {
			cfg.FS = vfs.WithErrors(vfs.OS(), func(op vfs.Op) error {
				if restoring.Load() && strings.Contains(op.Path, ".seg") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
					interrupt()
				}
				return nil
			})
		})
		restoring.Store(true)
		if cli.Run(ctx, clitest.App(t, io.Discard, t.Output()), []string{"restore", dir}) == command.StatusDone {
			t.Fatal("the restore was not interrupted")
		}
		w := lapseWatch{t: t, kind: doctor.UnfinishedRestore}
		found := w.await("may be missing")
		clitest.WantOutput(t, false, "WARNING: the restore of a backup is unfinished", "status")
		clitest.MustRun(t, strings.Fields(strings.Replace(advisedCommand(&found[0], restoreAdvice), "LOCATION", dir, 1))...)
		w.await("")
		clitest.WantOutput(t, true, keptContent, "get", "docs/kept")
	})
}

// Both nodes work, but one has moved to a network that the other cannot reach.
func TestOutOfSyncAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const every = 24 * time.Hour // After the first comparison, only the remedy starts another.
		c := &faultyCluster{t: t}
		elsewhere, err := route.ParseAddress(testports.Addr(t) + ":2-1")
		c.check(err)
		var addrs []route.Bind
		c.Cluster = clitest.StartNodes(t, 2, func(_ int, cfg *node.Config) { cfg.CompareEvery, cfg.Addresses = every, addrs })
		moveTo := func(to ...route.Bind) {
			addrs = to
			c.check(errors.Join(c.Stop(1), c.Start(1)))
		}
		c.foci("repair run --wait")
		moveTo(route.Bind{Addr: elsewhere})
		cut := time.Now()
		c.try("repair run", "") // The request may reach only n1, which makes the comparison.
		clitest.Until(t, "a comparison to fail", func() error {
			if r := c.Nodes[0].Comparisons()[0]; r.Error == "" || r.Asked {
				return fmt.Errorf("the report is %+v", r)
			}
			return nil
		})
		w := lapseWatch{t, doctor.OutOfSync, func() []doctor.Finding {
			nodes := make([]peer.NodeStatus, 2)
			for i := range nodes {
				text, err := json.Marshal(c.Nodes[i].Status())
				c.check(errors.Join(err, json.Unmarshal(text, &nodes[i].Node)))
				nodes[i].Node.Uptime += 2 * every
			}
			return doctor.Reported(nodes, new(topology.LayoutStatus), cut.Add(every+time.Hour))
		}}
		found := w.await("have not been synchronized for 25h")
		moveTo()
		testwait.True(t, time.Minute, "n1 to reach n2", func() bool { return c.Nodes[0].Peer().GroupReachable(2) })
		w.follow(found, syncAdvice)
	})
}

// Nodes without a common route table are never compared with each other, which is not a fault.
func TestNodesOnSeparateNetworksAreNotOutOfSync(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &faultyCluster{t: t}
		c.Cluster = testcluster.Start(t, testcluster.Config{Tables: [][]foci.Table{{0}, {1}}, Groups: 2})
		if pairs, oldest := c.Nodes[0].Comparisons(), c.Nodes[0].Status().OldestSync; len(pairs) != 1 || !oldest.Time.IsZero() {
			t.Errorf("n1 has the pairs %+v, and watches %+v", pairs, oldest)
		}
	})
}

// A node with a damaged keeper directory serves its data as usual.
func TestKeeperWithoutVoteAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.awaitLayout("all keepers to vote", `"joined":true`, 3)
		dir := filepath.Join(c.Dir(1), "keeper")
		c.check(errors.Join(c.Stop(1), os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600), c.Start(1)))
		w := lapseWatch{t, doctor.Layout, func() []doctor.Finding {
			o, err := doctor.Observe(t.Context(), client.Hosted(c.Nodes[0].Peer()), doctor.Options{Wait: time.Minute})
			c.check(err)
			c.check(o.LayoutErr)
			for i := range o.Nodes {
				if n := o.Nodes[i].Node; n != nil {
					n.Uptime += time.Hour
				}
			}
			return doctor.Reported(o.Nodes, o.Layout, o.Time.Add(time.Hour))
		}}
		w.await("does not vote")
		c.check(errors.Join(c.Stop(1), os.Remove(dir), c.Start(1)))
		c.awaitLayout("the keeper to vote again", `"joined":true`, 3)
		w.await("")
	})
}
