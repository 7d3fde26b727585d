package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/test/process"
)

// binary is foci, built once for all tests.
var binary string

const repository = "dest://offsite/backups/site"

func TestMain(m *testing.M) { os.Exit(process.RunSystem(m.Run, &binary)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store is a MinIO with the bucket "backups", behind a proxy that injects faults.
type store struct {
	*s3fault.Proxy
	server *process.MinIO
	direct *minio.Client
}

func startStore(t *testing.T) *store {
	t.Helper()
	s := &store{server: process.StartMinIO(t)}
	var err error
	s.direct, err = minio.New(s.server.Addr, &minio.Options{Creds: credentials.NewStaticV4(s.server.AccessKey, s.server.SecretKey, "")})
	must(t, err)
	must(t, s.direct.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}))
	s.Proxy = s3fault.Start(t, s.server.URL)
	return s
}

// cluster is a cluster with a key, in the test's process. The commands are real processes.
type cluster struct {
	t          *testing.T
	nodes      *testcluster.Cluster
	conn       *client.Client
	session    *client.Session
	key        auth.Key
	credential string
	home       string
}

// startCluster starts a cluster that has the store as the destination "offsite".
func (s *store) startCluster(t *testing.T, nodes int, key auth.Key, changes ...func(*node.Config)) *cluster {
	t.Helper()
	c := startCluster(t, nodes, key, changes...)
	c.addDestination("offsite", s.URL, s.server.Secret())
	return c
}

func startCluster(t *testing.T, nodes int, key auth.Key, changes ...func(*node.Config)) *cluster {
	t.Helper()
	c := &cluster{t: t, key: key, home: t.TempDir()}
	var err error
	c.nodes = testcluster.StartInRealTime(t, testcluster.Config{
		Tables: testcluster.Nodes(nodes), Change: func(_ int, cfg *node.Config) {
			cfg.Auth = auth.WithKey(key)
			for _, change := range changes {
				change(cfg)
			}
		},
	})
	c.credential = authtest.File(t, authtest.Authority(t, key), "tester", "*=rw,admin")
	c.conn, err = client.Dial(t.Context(), client.Config{Remotes: c.nodes.Addrs, Logger: testcluster.Logger(), Credential: c.credential})
	must(t, err)
	t.Cleanup(func() { _ = c.conn.Close() })
	if process.Compressed() {
		must(t, bucketlayout.SetDefaultCompression(t.Context(), c.conn, client.CompressionAll, "FOCI_COMPRESS is set"))
	}
	c.session = c.conn.Session(client.SessionOptions{})
	return c
}

// createRecoveryKey gives the cluster a confirmed recovery key, and returns the path of its file.
func (c *cluster) createRecoveryKey() string {
	c.t.Helper()
	clusterKey, path := filepath.Join(c.home, "cluster.key"), filepath.Join(c.home, "recovery.key")
	must(c.t, os.WriteFile(clusterKey, c.key.Text(), 0o600))
	c.foci("recovery-key", "create", "--key", clusterKey)
	c.foci("recovery-key", "confirm", "--recovery-key", path)
	return path
}

func (c *cluster) addDestination(name, address, secret string) {
	c.t.Helper()
	cmd := c.command("destination", "add", name, "s3", address, "--secret", "-", "--region", "us-east-1")
	cmd.Stdin = strings.NewReader(secret)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("foci destination add: %v\n%s", err, out)
	}
}

func (c *cluster) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), binary, args...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+c.home, "FOCI_CONTEXT=", "FOCI_CREDENTIAL="+c.credential,
		"FOCI_REMOTE="+strings.Join(c.nodes.Addrs, ","), "AWS_EC2_METADATA_DISABLED=true")
	return cmd
}

// foci runs a command that must succeed, and returns its standard output.
func (c *cluster) foci(args ...string) string {
	c.t.Helper()
	cmd, stderr := c.command(args...), new(bytes.Buffer)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("foci %s: %v\n%s", strings.Join(args, " "), err, stderr)
	}
	return string(out)
}

// report holds the fields of a backup's JSON that the tests need.
type report struct {
	Backup, Parent, State string
	Size, Written         int64
}

func (c *cluster) backup(args ...string) (r report) {
	c.t.Helper()
	must(c.t, json.Unmarshal([]byte(c.foci(append([]string{"backups", "create", "--json"}, args...)...)), &r))
	return r
}

func (c *cluster) backups() (all []report) {
	c.t.Helper()
	for line := range strings.Lines(c.foci("backups", "ls", repository, "--json")) {
		all = append(all, report{})
		must(c.t, json.Unmarshal([]byte(line), &all[len(all)-1]))
	}
	return all
}

func (c *cluster) put(bucket, key string, content []byte, o client.PutOptions) client.VersionID {
	c.t.Helper()
	r, err := c.session.Put(c.t.Context(), foci.Name{Bucket: bucket, Key: key}, bytes.NewReader(content), int64(len(content)), o)
	must(c.t, err)
	return r.VersionID
}

// versions describes everything that a client can see of a bucket's versions.
func (c *cluster) versions(bucket string) (all []string) {
	c.t.Helper()
	ctx := c.t.Context()
	for v, err := range c.session.ListVersions(ctx, bucket, client.ListVersionsOptions{}) {
		must(c.t, err)
		n, sum := foci.Name{Bucket: bucket, Key: v.Key}, sha256.New()
		var lock client.ObjectLock
		if !v.DeleteMarker {
			r, err := c.session.Get(ctx, n, client.GetOptions{VersionID: v.ID})
			must(c.t, err)
			_, err = io.Copy(sum, r)
			must(c.t, errors.Join(err, r.Close()))
		}
		if !v.DeleteMarker && c.conn.Bucket(bucket).ObjectLock != nil {
			lock, err = c.session.ObjectLock(ctx, n, v.ID)
			must(c.t, err)
		}
		all = append(all, fmt.Sprintf("%s %s %v latest=%v marker=%v %q %v %+v %x", v.Key, v.ID, v.Written, v.Latest, v.DeleteMarker, v.Meta, v.Encryption, lock, sum.Sum(nil)[:8]))
	}
	return all
}

// withFiles calls use with a file system.
func (c *cluster) withFiles(bucket string, use func(*focifs.FS) error) {
	c.t.Helper()
	m, err := focifs.Open(c.t.Context(), c.conn, bucket, focifs.Options{WriteBack: true})
	must(c.t, err)
	must(c.t, errors.Join(use(m), m.Close()))
}

// files describes the files of a file system.
func (c *cluster) files(bucket string) (all []string) {
	c.t.Helper()
	c.withFiles(bucket, func(m *focifs.FS) error {
		return fs.WalkDir(m, ".", func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			info, err := d.Info()
			must(c.t, err)
			content, err := m.ReadFile(name)
			all = append(all, fmt.Sprintf("%s %v %v %x", name, info.Mode(), info.ModTime().UnixNano(), sha256.Sum256(content)))
			return err
		})
	})
	return all
}
