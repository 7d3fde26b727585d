package importing

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/probe"
	"github.com/foci-store/foci/test/process"
)

const patience = 3 * time.Minute

func TestMain(m *testing.M) {
	process.Parallel(process.UsualParallel)
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is a MinIO and a Foci cluster.
type world struct {
	binary, dir string
	remote      string
	minio       *process.MinIO
	gateway     string // gateway is the host and port of Foci's S3 gateway.
	user        probe.S3User
	session     *client.Session
}

func startWorld(t *testing.T) *world {
	testmain.Slow(t)
	w := &world{dir: t.TempDir(), minio: process.StartMinIO(t), gateway: testports.Addr(t)}
	var err error
	w.binary, err = process.Build(w.dir)
	must(t, err)
	keys := filepath.Join(w.dir, "master.key")
	must(t, w.command("master-key", "create", "default", "--master-key-file", keys).Run())
	c, err := process.NewCodableCluster(w.binary, w.dir, testports.Reserve(t, 3), 3, fmt.Sprintf("[encryption]\nmaster_key_file = %q\n", keys))
	must(t, err)
	config := filepath.Join(c.Nodes[0].Dir, "foci.toml")
	text, err := os.ReadFile(config)
	must(t, err)
	must(t, os.WriteFile(config, fmt.Appendf(text, "[s3]\nlisten = %q\n", w.gateway), 0o600))
	c.StartNodes(t, w.binary, patience)
	must(t, c.ApplyCode(w.binary))
	w.remote = c.Remotes()[0]
	must(t, json.Unmarshal([]byte(w.foci(t, "user", "add", "tester", "--rights", "*=rw,admin", "--json")), &w.user))
	conn, err := client.Dial(t.Context(), client.Config{Remotes: c.Remotes()})
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() }) // The nodes are about to be killed.
	w.session = conn.Session(client.SessionOptions{Timeout: patience})
	return w
}

func (w *world) command(args ...string) *exec.Cmd {
	cmd := exec.Command(w.binary, args...)
	cmd.Env = []string{"HOME=" + w.dir, "FOCI_REMOTE=" + w.remote}
	return cmd
}

// foci runs a command that must succeed, and returns its standard output.
func (w *world) foci(t *testing.T, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := w.command(args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("foci %q: %v\n%s%s", args, err, out, &stderr)
	}
	return string(out)
}

// addStore defines a destination.
func (w *world) addStore(t *testing.T, name, url string) {
	t.Helper()
	secret, err := destination.ParseSecret(destination.S3, []byte(w.minio.Secret()))
	must(t, err)
	must(t, destination.NewStore(w.session).Add(t.Context(), destination.Destination{Name: name, Kind: destination.S3, Address: url}, secret))
}

func (w *world) rclone(t *testing.T, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("rclone"); err != nil {
		t.Skip("this test needs the program rclone")
	}
	const section = "[%s]\ntype = s3\nprovider = Minio\nendpoint = http://%s\naccess_key_id = %s\nsecret_access_key = %s\n"
	config := filepath.Join(t.TempDir(), "rclone.conf")
	text := fmt.Sprintf(section+section, "minio", w.minio.Addr, w.minio.AccessKey, w.minio.SecretKey, "foci", w.gateway, w.user.AccessKey, w.user.SecretKey)
	must(t, os.WriteFile(config, []byte(text), 0o600))
	cmd := exec.Command("rclone", append(args, "--config", config)...)
	cmd.Env = []string{"HOME=" + w.dir, "AWS_EC2_METADATA_DISABLED=true"}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("rclone %q: %v\n%s", args, err, out)
	}
}

// scenario is one test with its own bucket, and its own proxy in front of MinIO. The destination has the bucket's name.
type scenario struct {
	*world
	t        *testing.T
	bucket   string
	proxy    *s3fault.Proxy
	from, to *store // from is MinIO without the proxy, and to is Foci.
}

func (w *world) scenario(t *testing.T, bucket string) *scenario {
	s := &scenario{world: w, t: t, bucket: bucket, proxy: s3fault.Start(t, w.minio.Addr)}
	connect := func(addr, access, secret string) *store {
		c, err := minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(access, secret, ""), Region: "us-east-1", TrailingHeaders: true})
		must(t, err)
		return &store{Client: c, t: t, bucket: bucket}
	}
	s.from, s.to = connect(w.minio.Addr, w.minio.AccessKey, w.minio.SecretKey), connect(w.gateway, w.user.AccessKey, w.user.SecretKey)
	w.addStore(t, bucket, s.proxy.URL)
	return s
}

// outcome is the result of foci import.
type outcome struct {
	importer.Summary
	t        *testing.T
	findings []importer.Finding
	text     string
}

// run imports the scenario's bucket, and checks the exit status.
func (s *scenario) run(status int, flags ...string) *outcome {
	s.t.Helper()
	return s.runFrom(s.bucket+"/"+s.bucket, status, flags...)
}

func (s *scenario) runFrom(source string, status int, flags ...string) *outcome {
	s.t.Helper()
	var stderr bytes.Buffer
	cmd := s.command(append([]string{"import", source, "--json"}, flags...)...)
	cmd.Stderr = &stderr
	out, _ := cmd.Output() // The exit status is checked below.
	o := &outcome{t: s.t, text: string(out) + stderr.String()}
	if cmd.ProcessState.ExitCode() != status || strings.Contains(o.text, s.minio.SecretKey) {
		s.t.Fatalf("foci import %s %q: %v, want status %d and no secret:\n%s", source, flags, cmd.ProcessState, status, o.text)
	}
	for line := range bytes.Lines(out) {
		var f importer.Finding
		if must(s.t, json.Unmarshal(line, &f)); f.Kind == "summary" {
			must(s.t, json.Unmarshal(line, &o.Summary))
		} else {
			o.findings = append(o.findings, f)
		}
	}
	return o
}

// lists checks that the import has reported a finding.
func (o *outcome) lists(kind importer.Kind, key, text string) *outcome {
	o.t.Helper()
	if !slices.ContainsFunc(o.findings, func(f importer.Finding) bool {
		return f.Kind == kind && f.Key == key && strings.Contains(f.Message, text)
	}) {
		o.t.Errorf("no finding %s for %q says %q:\n%s", kind, key, text, o.text)
	}
	return o
}

// counts checks the summary, except for its bytes and buckets.
func (o *outcome) counts(want importer.Summary) *outcome {
	o.t.Helper()
	if want.Bytes, want.Buckets = o.Bytes, o.Buckets; o.Summary != want {
		o.t.Errorf("the summary is %+v, want %+v:\n%s", o.Summary, want, o.text)
	}
	return o
}
