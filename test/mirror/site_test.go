package mirror

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// binary is foci, built once for all tests.
var binary string

// patience bounds every wait for something that must happen.
const patience = 8 * time.Minute

func TestMain(m *testing.M) { os.Exit(process.RunSystem(m.Run, &binary)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// site is a cluster with its own cluster key.
type site struct {
	*process.Cluster
	t       *testing.T
	dir     string // dir holds the cluster key, the credentials and the configuration of the commands.
	conn    *client.Client
	session *client.Session
}

func startSite(t *testing.T, nodes int) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir()}
	// Only the key and the credential are used, because StartCluster creates its own layout.
	cmd := exec.CommandContext(t.Context(), binary, "init", "--nodes", "-", "--out", s.path("layout.json"))
	cmd.Stdin = strings.NewReader("cluster = \"test\"\n[[node]]\nname = \"n1\"\naddr = [\"127.0.0.1:1025:2-0\"]\n[[node.backend]]\ngroup = 1\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("foci init: %v\n%s", err, out)
	}
	s.Cluster = process.StartCluster(t, binary, nodes, fmt.Sprintf("key = %q\n", s.path("cluster.key")), patience)
	var err error
	s.conn, err = client.Dial(t.Context(), client.Config{Remotes: s.Remotes(), Credential: s.path("admin.credential"), Timeout: patience})
	must(t, err)
	t.Cleanup(func() { _ = s.conn.Close() })
	if process.Compressed() {
		must(t, bucketlayout.SetDefaultCompression(t.Context(), s.conn, client.CompressionAll, "FOCI_COMPRESS is set"))
	}
	s.session = s.conn.Session(client.SessionOptions{})
	return s
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// try runs a command line, and returns its standard output.
func (s *site) try(format string, args ...any) (string, error) {
	line := fmt.Sprintf(format, args...)
	words := strings.Fields(line)
	if words[0] != "client-credential" { // That command contacts no cluster.
		words = append(words, "--timeout", patience.String())
	}
	cmd := exec.CommandContext(s.t.Context(), binary, words...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+s.dir, "FOCI_CONTEXT=", "FOCI_CREDENTIAL="+s.path("admin.credential"),
		"FOCI_REMOTE="+strings.Join(s.Remotes(), ","), "AWS_EC2_METADATA_DISABLED=true")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("foci %s: %w\n%s%s", line, err, out, &stderr)
	}
	s.t.Logf("$ foci %s\n%s%s", line, &stderr, out)
	return string(out), err
}

// foci runs a command line that must succeed.
func (s *site) foci(format string, args ...any) string {
	s.t.Helper()
	out, err := s.try(format, args...)
	must(s.t, err)
	return out
}

// addCluster defines another cluster as a destination, with a credential for the given client name.
func (s *site) addCluster(name string, to *site, as string) {
	s.t.Helper()
	to.foci("client-credential %s --key %s --rights admin,*=rw --out %s", as, to.path("cluster.key"), s.path(name))
	s.foci("destination add %s foci %s --secret %s", name, strings.Join(to.Remotes(), ","), s.path(name))
}

// addStore defines MinIO as a destination at the given address.
func (s *site) addStore(name, url string, m *process.MinIO) {
	s.t.Helper()
	must(s.t, os.WriteFile(s.path(name), []byte(m.Secret()), 0o600))
	s.foci("destination add %s s3 %s --secret %s", name, url, s.path(name))
}

// until waits for a condition on a mirror's status. It reads the status without a command, which is cheaper.
func (s *site) until(name, what string, holds func(*job.Status) bool) (status job.Status) {
	s.t.Helper()
	poll := time.Tick(200 * time.Millisecond) // A job saves its state only every few seconds.
	testwait.Until(s.t, patience, name+": "+what, func() (err error) {
		<-poll
		if status, err = (job.Store{Session: s.session}).Status(s.t.Context(), name); err == nil && !holds(&status) {
			err = fmt.Errorf("the state is %+v", status.State)
		}
		return err
	})
	return status
}

// converge waits until the mirrors have caught up, and verifies their content.
func (s *site) converge(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.foci("mirror wait %s", name)
		s.foci("mirror verify %s --content", name)
	}
}

// version is what a reader can see of a version. A delete marker has the content "-".
type version struct {
	Key, Content string
	ID           client.VersionID
	Written      time.Time
	Lock         client.ObjectLock
}

// versions reads all versions of a bucket, in the order of a listing.
func (s *site) versions(bucket string) (all []version) {
	s.t.Helper()
	ctx := s.t.Context()
	for v, err := range s.session.ListVersions(ctx, bucket, client.ListVersionsOptions{}) {
		must(s.t, err)
		seen := version{Key: v.Key, Content: "-", ID: v.ID, Written: time.Unix(0, v.Written.Time)}
		if name := (foci.Name{Bucket: bucket, Key: v.Key}); !v.DeleteMarker {
			r, err := s.session.Get(ctx, name, client.GetOptions{VersionID: v.ID})
			must(s.t, err)
			seen.Content = summary(s.t, r)
			seen.Lock, err = s.session.ObjectLock(ctx, name, v.ID)
			must(s.t, err)
		}
		all = append(all, seen)
	}
	return all
}

// summary reads content, and replaces long content with its hash.
func summary(t *testing.T, r io.ReadCloser) string {
	t.Helper()
	defer r.Close()
	content, err := io.ReadAll(r)
	if must(t, err); len(content) > 100 {
		return fmt.Sprintf("%x", sha256.Sum256(content))
	}
	return string(content)
}

func minioClient(t *testing.T, m *process.MinIO) *minio.Client {
	c, err := minio.New(m.Addr, &minio.Options{Creds: credentials.NewStaticV4(m.AccessKey, m.SecretKey, ""), Region: "us-east-1"})
	must(t, err)
	return c
}

// storeVersions reads the keys and the contents of all versions in MinIO.
func storeVersions(t *testing.T, m *process.MinIO, bucket string) (all []version) {
	t.Helper()
	c := minioClient(t, m)
	for v := range c.ListObjectsIter(t.Context(), bucket, minio.ListObjectsOptions{WithVersions: true, Recursive: true}) {
		must(t, v.Err)
		seen := version{Key: v.Key, Content: "-"}
		if !v.IsDeleteMarker {
			r, err := c.GetObject(t.Context(), bucket, v.Key, minio.GetObjectOptions{VersionID: v.VersionID})
			must(t, err)
			seen.Content = summary(t, r)
		}
		all = append(all, seen)
	}
	return all
}
