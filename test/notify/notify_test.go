package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// binary is foci, built once for all tests.
var binary string

const (
	patience = 3 * time.Minute // patience bounds every wait for the next sign of progress.
	// pollInterval keeps the test's polls from taking CPU time from the nodes.
	pollInterval = 200 * time.Millisecond
	bucket       = "photos"
	subject      = "foci.events"
)

func TestMain(m *testing.M) {
	if addr := os.Getenv(receiverVariable); addr != "" {
		fmt.Fprintln(os.Stderr, receive(addr))
		os.Exit(1)
	}
	os.Exit(process.RunSystem(m.Run, &binary))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is three nodes with the bucket, and a client.
type cluster struct {
	*process.Cluster
	t testing.TB
	s *client.Session
}

func startCluster(t testing.TB) *cluster {
	c := &cluster{Cluster: process.StartCluster(t, binary, 3, "", patience), t: t}
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Remotes()})
	check(t, err)
	t.Cleanup(func() { _ = cl.Close() })
	c.s = cl.Session(client.SessionOptions{})
	t.Cleanup(func() {
		if t.Failed() {
			statuses, err := job.Store{Session: c.s}.Statuses(context.Background())
			t.Logf("the status of the jobs: %+v, %v", statuses, err)
		}
	})
	c.foci("bucket", "create", bucket)
	return c
}

func (c *cluster) foci(args ...string) {
	c.t.Helper()
	if out, err := exec.Command(binary, append(args, "-R", c.Remotes()[0], "--timeout", patience.String())...).CombinedOutput(); err != nil {
		c.t.Fatalf("foci %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// addWebhook adds the rule "hook", which sends the bucket's events to url.
func (c *cluster) addWebhook(url string) {
	secret := filepath.Join(c.t.TempDir(), "secret")
	check(c.t, os.WriteFile(secret, []byte(signingKey), 0o600))
	c.foci("destination", "add", "hook", "webhook", url, "--secret", secret)
	c.foci("notify", "add", bucket, "hook", "--id", "hook")
}

// runner returns the node that runs a rule.
func (c *cluster) runner(rule string) (node *process.Member) {
	testwait.Until(c.t, patience, "a node to run the rule "+rule, func() error {
		status, err := job.Store{Session: c.s}.Status(c.t.Context(), job.RuleName(bucket, rule))
		if i := slices.IndexFunc(c.Nodes, func(m *process.Member) bool { return filepath.Base(m.Dir) == status.Node }); i >= 0 {
			node = c.Nodes[i]
			return nil
		}
		time.Sleep(pollInterval)
		return fmt.Errorf("the rule is %s: %s, %v", status.Health, status.Reason, err)
	})
	return node
}

func keyOf(i int) string { return fmt.Sprintf("new/%05d", i) }

// put stores a key. It repeats a put with an unknown outcome, so a key can have several writes.
func (c *cluster) put(key string) (err error) {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline) && c.t.Context().Err() == nil; {
		_, err = c.s.Put(c.t.Context(), foci.Name{Bucket: bucket, Key: key}, strings.NewReader(key), int64(len(key)), client.PutOptions{})
		if err == nil {
			return nil
		}
		time.Sleep(pollInterval)
	}
	return err
}

// write stores the keys with the numbers from first to end. Halfway through, it calls fault while puts are in flight.
func (c *cluster) write(first, end int, fault func()) {
	var puts errgroup.Group
	puts.SetLimit(32)
	for i := first; i < end; i++ {
		if puts.Go(func() error { return c.put(keyOf(i)) }); i == (first+end)/2 {
			fault()
		}
	}
	check(c.t, puts.Wait())
}

// Every new key produces an event at a webhook and in JetStream, while the nodes that run the rules and both receivers are killed.
func TestEveryKeyProducesAnEvent(t *testing.T) {
	step := testmain.Size(750, 2_500)
	keys := 4 * step
	server := process.StartNATS(t)
	withJetStream(t, server, func(js jetstream.JetStream) {
		_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "events", Subjects: []string{subject}, Duplicates: time.Hour})
		check(t, err)
	})
	hook, c := startReceiver(t), startCluster(t)
	c.addWebhook("http://" + hook.addr)
	c.foci("destination", "add", "stream", "nats", server.URL, "--subject", subject, "--no-secret")
	c.foci("notify", "add", bucket, "stream", "--id", "stream")

	// The receivers die during a delivery, and stay down while more keys are written.
	c.write(0, step, func() {
		hook.await(1)
		hook.kill()
		server.Kill()
	})
	// The webhook's node dies with a backlog.
	node := c.runner("hook")
	c.write(step, 2*step, func() { node.Kill() })
	hook.start()
	server.Start()
	check(t, node.Start(binary, patience))
	// The stream's node dies during a delivery, after the webhook has caught up.
	c.write(2*step, 3*step, func() { hook.await(2 * step) })
	node = c.runner("stream")
	c.write(3*step, keys, func() { node.Kill() })

	hook.await(keys)
	withJetStream(t, server, func(js jetstream.JetStream) {
		stored := readStream(t, js, keys)
		t.Logf("the webhook has received %d events, and the stream has stored %d", hook.events.total, stored.total)
		if len(stored.keys) != keys || len(hook.events.keys) != keys {
			t.Errorf("the stream has events for %d keys, and the webhook for %d; want %d each", len(stored.keys), len(hook.events.keys), keys)
		}
	})
}

func withJetStream(t *testing.T, server *process.NATS, use func(jetstream.JetStream)) {
	var conn *nats.Conn
	testwait.Until(t, patience, "a connection to nats-server", func() (err error) {
		conn, err = nats.Connect(server.URL, nats.Timeout(patience))
		return err
	})
	defer conn.Close()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(patience))
	check(t, err)
	use(js)
}

// readStream reads the stream until each of the first n keys has an event.
func readStream(t *testing.T, js jetstream.JetStream, n int) *tally {
	consumer, err := js.OrderedConsumer(t.Context(), "events", jetstream.OrderedConsumerConfig{})
	check(t, err)
	messages, err := consumer.Messages()
	check(t, err)
	defer messages.Stop()
	stored := new(tally)
	for stored.covered < n {
		m, err := messages.Next(jetstream.NextMaxWait(patience))
		if err != nil {
			t.Fatalf("the stream has %v: %v", stored, err)
		}
		stored.add(t, m.Data())
	}
	return stored
}

// BenchmarkLatency measures the time from the start of a put until its event is at the webhook, at 100 puts a second.
func BenchmarkLatency(b *testing.B) {
	const puts = 2000
	type arrival struct {
		key string
		at  time.Time
	}
	arrivals := make(chan arrival, 2*puts)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message notification.Info
		if json.NewDecoder(r.Body).Decode(&message) == nil {
			arrivals <- arrival{message.Records[0].S3.Object.Key, time.Now()}
		}
	}))
	defer server.Close()
	c := startCluster(b)
	c.addWebhook(server.URL)
	c.runner("hook")
	var latencies []time.Duration
	for next := 0; b.Loop(); {
		began, tick := map[string]time.Time{}, time.Tick(10*time.Millisecond)
		for end := next + puts; next < end; next++ {
			<-tick
			began[keyOf(next)] = time.Now()
			check(b, c.put(keyOf(next)))
		}
		for len(began) > 0 {
			if a := testwait.Receive(b, patience, "an event", arrivals); !began[a.key].IsZero() {
				latencies = append(latencies, a.at.Sub(began[a.key]))
				delete(began, a.key)
			}
		}
	}
	slices.Sort(latencies)
	b.ReportMetric(float64(latencies[len(latencies)/2].Milliseconds()), "p50-ms")
	b.ReportMetric(float64(latencies[len(latencies)*99/100].Milliseconds()), "p99-ms")
}
