package metrics

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

var update = flag.Bool("update", false, "write docs/reference/metrics.md")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestScrape serves the metrics of a real node that has a link to another, and
// finds every documented family in them.
func TestScrape(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := pair(t)
		s, err := Serve(bubble.Net(t), "127.0.0.1:0", nil, withS3{a}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		bubble.Sleep(5 * time.Second) // Some metrics appear only after a ping.
		text := scrape(t, s)
		for _, m := range all {
			if !strings.Contains(text, "\n"+m.name+" ") && !strings.Contains(text, "\n"+m.name+"{") && !strings.Contains(text, "\n"+m.name+"_bucket{") {
				t.Errorf("%s is missing", m.name)
			}
		}
		for _, want := range []string{"go_goroutines ", "process_resident_memory_bytes ", `foci_mesh_link_up{peer="b"} 1`, `foci_node_info{id="`, `foci_job_stuck{name="photos"} 1`, `foci_job_lag_seconds{name="photos"} 90`, `foci_findings{kind="disk"} 2`} {
			if !strings.Contains(text, "\n"+want) {
				t.Errorf("no line begins with %s", want)
			}
		}
	})
}

// changingGroups is a node whose first backend is stuck in a change of groups.
type changingGroups struct{ Source }

func (c changingGroups) Status() report.NodeReport {
	s := c.Source.Status()
	s.GroupWork = []report.GroupWork{{Backend: foci.BackendID{1}}, {Backend: s.Backends[0].ID, Objects: 7, Bytes: 900, Fraction: 0.25, Stuck: true}}
	return s
}

func TestGroupChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := Serve(bubble.Net(t), "127.0.0.1:0", nil, changingGroups{pair(t)}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		text := scrape(t, s)
		for name, want := range map[string]string{"active": "1", "progress": "0.25", "objects": "7", "bytes": "900", "stuck": "1"} {
			if !regexp.MustCompile("foci_backend_group_change_" + name + "{.*} " + want + "\n").MatchString(text) {
				t.Errorf("the metric for %s is not %s", name, want)
			}
		}
	})
}

// coding is a node that stores shards.
type coding struct{ Source }

func (c coding) Status() report.NodeReport {
	s := c.Source.Status()
	b := &s.Backends[0]
	b.Shards, b.ShardBytes, b.MissingShards, b.LostRecords, b.WaitingBytes = 1, 2, 3, 4, 5
	s.Coding = report.CodingTotals{Shrunk: 6, Expanded: 7, Rebuilt: 8, Decoded: 9, CodedWrites: 10, FallbackWrites: 11}
	return s
}

func TestErasureCoding(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := Serve(bubble.Net(t), "127.0.0.1:0", nil, coding{pair(t)}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		text := scrape(t, s)
		for i, name := range strings.Fields(`backend_shards backend_shard_bytes backend_missing_shards backend_lost_records backend_conversion_waiting_bytes
		erasure_shrunk_total erasure_expanded_total erasure_rebuilt_total erasure_decoded_total erasure_coded_writes_total erasure_fallback_writes_total`) {
			if !regexp.MustCompile(fmt.Sprintf("\nfoci_%s({.*})? %d\n", name, i+1)).MatchString(text) {
				t.Errorf("the metric %s is not %d", name, i+1)
			}
		}
	})
}

// withS3 is a node that has answered an S3 client, in a cluster with a job.
type withS3 struct{ Source }

func (withS3) AccessLogLines() (delivered, waiting int64, lost map[string]int64) {
	return 3, 2, map[string]int64{"denied": 1}
}

func (withS3) Jobs(context.Context) ([]job.Status, error) {
	return []job.Status{{Name: "photos", Health: job.Stuck, Lag: 90 * time.Second}, {Name: "daily", Kind: job.Backup}}, nil
}

func (withS3) Findings(context.Context) (map[string]int, error) {
	return map[string]int{"disk": 2}, nil
}

func (withS3) BucketSizes(context.Context) ([]BucketSize, error) {
	return []BucketSize{{Name: "docs", QuotaBytes: 1, QuotaObjects: 1}}, nil
}

func (withS3) S3Throttled() map[S3Limit]uint64 {
	return map[S3Limit]uint64{{Kind: "user", Unit: "requests"}: 1}
}

func (withS3) Traffic(ofUser, ofBucket func(Traffic)) {
	ofUser(Traffic{Name: "ann", Requests: map[string]int64{"get": 1}})
	ofBucket(Traffic{Name: "docs", Requests: map[string]int64{"get": 1}})
}

func (withS3) S3Calls() map[S3Call]latency.Counts {
	return map[S3Call]latency.Counts{{Operation: "PutObject", Status: 200}: {}}
}

func scrape(t *testing.T, s *Server) string {
	t.Helper()
	r, err := bubble.Client(t).Get("http://" + s.Addr().String() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("status %d, %v", r.StatusCode, err)
	}
	return string(text)
}

// Connections that send nothing must not make a scrape or a liveness probe fail.
func TestScrapeBesideIdleConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := Serve(bubble.Net(t), "127.0.0.1:0", nil, pair(t), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		dial := func() net.Conn {
			c, err := bubble.Net(t).Dial(t.Context(), "tcp", s.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
		for range maxConns {
			defer dial().Close()
		}
		c := dial()
		defer c.Close()
		fmt.Fprint(c, "GET /metrics HTTP/1.0\r\n\r\n")
		if text, err := io.ReadAll(c); !strings.Contains(string(text), "foci_layout_epoch") {
			t.Errorf("the scrape returned %.100q, %v", text, err)
		}
	})
}

func TestAddresses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		taken, err := network.Listen(bubble.Net(t), "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer taken.Close()
		for addr, want := range map[string]foci.Kind{"9100": foci.Invalid, "localhost:9100": foci.Invalid, "": foci.Invalid, taken.Addr().String(): foci.Busy, "0.0.0.0:0": foci.Denied, "[::]:0": foci.Denied} {
			if _, err := Serve(bubble.Net(t), addr, nil, nil, slog.Default()); foci.KindOf(err) != want {
				t.Errorf("%q: %v, want %v", addr, err, want)
			}
		}
		for addr, want := range map[string]bool{"127.0.0.1:1": true, "[::1]:1": true, "0.0.0.0:1": false, "10.0.0.1:1": false, "x": false} {
			if Loopback(addr) != want {
				t.Errorf("loopback %q: %v", addr, !want)
			}
		}
	})
}

// TestDocument compares docs/reference/metrics.md with what there is.
func TestDocument(t *testing.T) {
	const path = "../../../docs/reference/metrics.md"
	var b strings.Builder
	table := func(text string, families []*metric) {
		b.WriteString(text)
		for _, m := range families {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", m.name, m.kindName(), strings.Join(m.labels, ", "), m.help)
		}
	}
	table(preface, all)
	table(mountPreface, ofMounts)
	if *update {
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != b.String() {
		t.Error("docs/reference/metrics.md is out of date: go test ./internal/node/metrics -run Document -update")
	}
}

const preface = `# Metrics

A node serves metrics in the format of Prometheus at ` + "`/metrics`" + ` of the address in ` + "`" + `metrics = "127.0.0.1:9100"` + "`" + ` of foci.toml, or in
` + "`foci serve --metrics`" + `; without one it serves none. It keeps at most 128 connections, closes idle connections to make room, and serves 2 scrapes at a time.

On an address that other machines reach, scrapers must send a token; without one the node does not start. The token is one line of
16 characters or more in a file that other users of the machine cannot read, named by ` + "`" + `metrics_token = "FILE"` + "`" + ` in foci.toml or
` + "`--metrics-token`" + `. It is read at the start. Where it is set, scrapers on loopback must send it too:

` + "```" + `
openssl rand -hex 32 > metrics.token && chmod 600 metrics.token
curl -H "Authorization: Bearer $(cat metrics.token)" http://10.0.0.17:9100/metrics
` + "```" + `

In Prometheus that is ` + "`authorization: {credentials_file: metrics.token}`" + `. The token and the metrics travel in plain text: on a network that
is not yours, listen on loopback behind a proxy with TLS.

The same address serves probes, which need no token. ` + "`/healthz`" + ` returns 200 while the process runs. ` + "`/readyz`" + ` returns 200 while the node is
[ready](../manual/monitoring.md#readiness), and otherwise 503 with a short reason. ` + "`foci node ls`" + ` shows the full reason.

The label ` + "`disk`" + ` is the ID that ` + "`foci backend ls`" + ` shows for a backend's disk. Automatic placement puts several backends on one disk,
and each backend has its own series. A manually placed backend counts as a disk. Every backend repeats the free space and the log size
of its disk in ` + "`foci_backend_disk_free_bytes`" + ` and ` + "`foci_backend_disk_log_bytes`" + `, so aggregate these two metrics with ` + "`max`" + `, not with ` + "`sum`" + `:

` + "```" + `
max by (instance, disk) (foci_backend_disk_free_bytes)
` + "```" + `

A peer's label is its name in the layout, or its id. Series of channels are of those that this node has opened; incoming channels
are summed by class, table and role, because transport clients come and go by the thousand. At most 4,096 channels have series of
their own. Counters of a channel begin at 0 again with the next channel in its place.

The ` + "`go_*`" + ` and ` + "`process_*`" + ` metrics of the Go runtime and the process come with them. ` + "`go test ./internal/node/metrics -run Document -update`" + `
writes this list.

| name | kind | labels | meaning |
|---|---|---|---|
`

// pair is node a of two that are linked.
func pair(t *testing.T) *node.Node {
	t.Helper()
	p := &layout.Plan{Cluster: "metrics"}
	for i, name := range []string{"a", "b"} {
		addr, err := route.ParseAddress(testports.Addr(t) + ":2-0")
		if err != nil {
			t.Fatal(err)
		}
		p.Nodes = append(p.Nodes, layout.PlanNode{Name: name, Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: foci.Group(i + 1)}}})
	}
	l, err := layout.Init(p, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	var first *node.Node
	for _, name := range []string{"a", "b"} {
		n, err := node.New(node.Config{
			Network: bubble.Net(t), Cluster: "metrics", Name: name, Dir: "/" + name, Layout: l, Role: foci.RoleData, FS: vfs.NewCrashable(), Auth: auth.WithKey(auth.Key{1}),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		if first == nil {
			first = n
		}
	}
	return first
}

// kindName returns the Prometheus name of the family's type.
func (m *metric) kindName() string {
	switch m.kind {
	case prometheus.CounterValue:
		return "counter"
	case prometheus.UntypedValue:
		return "histogram"
	}
	return "gauge"
}
