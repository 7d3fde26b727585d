package cli_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/test/process"
)

// clockOff has a process of this test be foci, with a clock that is so far ahead.
const clockOff = "FOCI_TEST_CLOCK_OFF"

func TestMain(m *testing.M) {
	off, err := time.ParseDuration(os.Getenv(clockOff))
	if err != nil {
		clitest.Main(m)
		return
	}
	now := func() int64 { return time.Now().Add(off).UnixNano() }
	os.Exit(cli.Start(&command.App{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Now: now}, os.Args[1:]))
}

const drillPatience = time.Minute

// TestOperatorsDrill: of four nodes one is down, one has a full disk and a certificate that ends
// soon, and one a wrong clock. foci doctor finds that, and nothing else, and so do the alerts of
// deploy/prometheus, by the metrics that the nodes serve.
func TestOperatorsDrill(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	disk := process.SmallDisk(t)
	if disk == "" {
		return
	}
	d := newDrill(t, disk)
	down := d.start(t, 1, "0s")
	d.start(t, 2, "0s")
	d.start(t, 3, "5s")
	d.start(t, 4, "0s")
	if err := process.FillDisk(filepath.Join(disk, "ballast")); err != nil {
		t.Fatal(err)
	}
	d.foci(t, "put", "docs/a", "drill_test.go")
	down.Kill()

	want := map[doctor.Kind]string{
		doctor.Silent: "n1", doctor.FailedDisk: "n2", doctor.Certificate: "n2", doctor.Clock: "n3",
	}
	clitest.Until(t, "foci doctor finds it", func() error {
		if found := d.found(t); !maps.Equal(found, want) {
			return fmt.Errorf("it found %v, want %v", found, want)
		}
		return nil
	})
	clitest.Until(t, "all others miss the node that is down", func() error {
		if n := d.missing(t); n != drillNodes-1 {
			return fmt.Errorf("%d do", n)
		}
		return nil
	})
	clitest.Until(t, "a keeper's metric counts the findings", func() error {
		got := fmt.Sprint(scrape(t, d.metrics(3)))
		for kind := range want {
			if !strings.Contains(got, fmt.Sprintf("foci_findings kind=%q", kind)) {
				return fmt.Errorf("the kind %s is missing", kind)
			}
		}
		return nil
	})
	t.Run("alerts", d.alerts)
}

// drill is a cluster whose nodes have certificates, and serve metrics.
type drill struct {
	keys string // folder with layout, certificates and credentials
	dirs []string
	port int // of the first node; metrics are served at as many ports beyond
}

const drillNodes = 4

func newDrill(t *testing.T, disk string) *drill {
	t.Helper()
	d := &drill{keys: filepath.Join(t.TempDir(), "keys"), port: testports.Reserve(t, 2*drillNodes)}
	plan := "cluster = \"drill\"\n"
	for i := range drillNodes {
		plan += fmt.Sprintf("[[node]]\nname = \"n%d\"\naddr = [\"127.0.0.1:%d:2-0\"]\n[[node.backend]]\ngroup = %d\n", i+1, d.port+i, i%3+1)
		d.dirs = append(d.dirs, filepath.Join(t.TempDir(), fmt.Sprint("n", i+1)))
	}
	d.dirs[1] = filepath.Join(disk, "n2")
	file := filepath.Join(t.TempDir(), "nodes.toml")
	clitest.WriteFile(t, file, []byte(plan))
	if status, _, errs := clitest.Run(t, "init", "--nodes", file, "--out", filepath.Join(d.keys, "layout.json"), "--tls"); status != 0 {
		t.Fatal(errs)
	}
	text, err := os.ReadFile(filepath.Join(d.keys, "layout.json"))
	if err != nil {
		t.Fatal(err)
	}
	for i, dir := range d.dirs {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		clitest.WriteFile(t, filepath.Join(dir, "layout.json"), text)
		clitest.WriteFile(t, filepath.Join(dir, "foci.toml"), fmt.Appendf(nil, "cluster = \"drill\"\nname = \"n%d\"\nmetrics = \"%s\"\n[tls]\ncert = \"%[3]s.pem\"\nkey = \"%[3]s.key\"\nca = %[4]q\n",
			i+1, d.metrics(i+1), filepath.Join(d.keys, fmt.Sprint("node-n", i+1)), filepath.Join(d.keys, "ca.pem")))
	}
	d.age(t, text)
	return d
}

// age gives the second node a certificate that was made 85 days ago, of which it is valid for 90.
func (d *drill) age(t *testing.T, text []byte) {
	t.Helper()
	var l layout.Layout
	if err := json.Unmarshal(text, &l); err != nil {
		t.Fatal(err)
	}
	ca, err := auth.LoadAuthority(files.OS(), filepath.Join(d.keys, "ca.pem"), filepath.Join(d.keys, "ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	old, err := credential.ForNode(ca, l.Nodes[1].ID, "n2", "node-n2", time.Now().Add(-85*24*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range old {
		clitest.WriteFile(t, filepath.Join(d.keys, f.Name), f.Text)
	}
}

// start runs a node, counted from 1, with a clock that is so far ahead.
func (d *drill) start(t *testing.T, node int, ahead string) *process.Server {
	t.Helper()
	cmd := exec.Command(os.Args[0], "serve", "--json", "--config", filepath.Join(d.dirs[node-1], "foci.toml"))
	cmd.Env = append(os.Environ(), clockOff+"="+ahead)
	s, err := process.Start(cmd, t.Output(), drillPatience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	return s
}

// foci runs a command as the administrator, who knows the last node.
func (d *drill) foci(t *testing.T, args ...string) string {
	t.Helper()
	status, out, errs := clitest.Run(t, append(args, "-R", fmt.Sprint("127.0.0.1:", d.port+drillNodes-1), "--credential", filepath.Join(d.keys, "admin.credential"))...)
	if status != 0 && args[0] != "doctor" {
		t.Fatalf("foci %v: %s", args, errs)
	}
	return out
}

// found is what foci doctor finds, but for the limit of open files, which is the machine's.
func (d *drill) found(t *testing.T) map[doctor.Kind]string {
	t.Helper()
	found := map[doctor.Kind]string{}
	for line := range strings.Lines(d.foci(t, "doctor", "--json")) {
		var f doctor.Finding
		if err := json.Unmarshal([]byte(line), &f); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		node, _, _ := strings.Cut(f.Thing, " ") // the directory follows
		// The full disk causes a second finding once the node has measured its own directory, which is on the same disk.
		if f.Kind != doctor.Files && !strings.Contains(f.Line(), "the node's directory") {
			found[f.Kind] += node
		}
	}
	return found
}

func (d *drill) metrics(node int) string { return fmt.Sprint("127.0.0.1:", d.port+drillNodes+node-1) }

// missing counts the links that are down, by the metrics of all nodes.
func (d *drill) missing(t *testing.T) (n int) {
	for i := range drillNodes {
		for _, m := range scrape(t, d.metrics(i+1)) {
			if m.name == "foci_mesh_link_state" && m.value == "3" {
				n++
			}
		}
	}
	return n
}

// alerts has promtool apply the rules to an hour of what the nodes say now.
func (d *drill) alerts(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("no promtool here: apt-get install prometheus has it")
	}
	rules, err := filepath.Abs("../../deploy/prometheus/foci.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	named, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("rule_files: [%q]\nevaluation_interval: 1m\ntests:\n- interval: 1m\n  input_series:\n", rules)
	for i := range drillNodes {
		up, all := 0, scrape(t, d.metrics(i+1))
		if all != nil {
			up = 1
		}
		node := fmt.Sprintf("instance=\"n%d\"", i+1)
		text += fmt.Sprintf("  - {series: 'up{job=\"foci\",%s}', values: '%dx60'}\n", node, up)
		for _, m := range all {
			if !strings.Contains(string(named), m.name) {
				continue
			}
			text += fmt.Sprintf("  - {series: '%s{%s%s}', values: '%sx60'}\n", m.name, m.labels, node, m.value)
		}
	}
	text += "  promql_expr_test:\n  - expr: count by (alertname, instance) (ALERTS{alertstate=\"firing\"})\n    eval_time: 59m\n    exp_samples:\n"
	for _, labels := range []string{
		`alertname="FociNodeDown", instance="n1"`,
		`alertname="FociPeerUnreachable"`, // it names n1 as the peer
		`alertname="FociBackendReadOnly", instance="n2"`,
		`alertname="FociDiskFillsUp", instance="n2"`,
		`alertname="FociCertificateEnds", instance="n2"`,
		`alertname="FociClockOff", instance="n3"`,
	} {
		text += fmt.Sprintf("    - {labels: '{%s}', value: 1}\n", labels)
	}
	file := filepath.Join(t.TempDir(), "drill.yml")
	clitest.WriteFile(t, file, []byte(text))
	if out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// sample is a metric as a node serves it.
type sample struct{ name, labels, value string }

var sampleLine = regexp.MustCompile(`^(foci_\w+)(?:\{(.*)\})? (\S+)$`)

// scrape returns the metrics of Foci at an address; nil: nothing answers.
func scrape(t *testing.T, addr string) (all []sample) {
	t.Helper()
	answer, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		m := sampleLine.FindStringSubmatch(lines.Text())
		if m == nil {
			continue
		}
		v, err := strconv.ParseFloat(m[3], 64)
		if err != nil {
			t.Fatal(err)
		}
		if m[2] != "" {
			m[2] += ","
		}
		if m[1] == "foci_certificate_end_seconds" || m[1] == "foci_replicas_equal_seconds" {
			v -= float64(time.Now().Unix()) // the hour of promtool begins in 1970
		}
		all = append(all, sample{m[1], m[2], strconv.FormatFloat(v, 'f', -1, 64)})
	}
	return all
}
