package server

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a foci command on a cluster's first machine, and returns its standard output. The command finds the cluster
// through the context that the server has saved.
func run(t *testing.T, c *testserver.Cluster, stdin string, args ...string) string {
	t.Helper()
	out, err := tryRun(t, c, stdin, args...)
	must(t, err)
	return out
}

// tryRun is like run for a command that may fail.
func tryRun(t *testing.T, c *testserver.Cluster, stdin string, args ...string) (string, error) {
	return runWatched(t, c, stdin, io.Discard, args...)
}

// runWatched is like tryRun, and passes the command's messages to a watcher while the command runs.
func runWatched(t *testing.T, c *testserver.Cluster, stdin string, watcher io.Writer, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	h := c.Host(0)
	a := &command.App{Stdin: strings.NewReader(stdin), Stdout: &stdout, Stderr: io.MultiWriter(&stderr, watcher), Network: h.Network, Env: h.Env}
	if status := cli.Run(t.Context(), a, args); status != command.StatusDone {
		return stdout.String(), fmt.Errorf("foci %q: status %d: %s%s", args, status, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// bucket is a bucket that a test uses through S3.
type bucket struct {
	*minio.Client
	t    *testing.T
	name string
}

func makeBucket(t *testing.T, m *minio.Client, name string, o minio.MakeBucketOptions) bucket {
	t.Helper()
	must(t, m.MakeBucket(t.Context(), name, o))
	return bucket{m, t, name}
}

// put stores random content, and returns that content.
func (b bucket) put(key string, size int) []byte {
	b.t.Helper()
	content := make([]byte, size)
	rand.Read(content)
	_, err := b.PutObject(b.t.Context(), b.name, key, bytes.NewReader(content), int64(size), minio.PutObjectOptions{})
	must(b.t, err)
	return content
}

func (b bucket) remove(key, versionID string) error {
	return b.RemoveObject(b.t.Context(), b.name, key, minio.RemoveObjectOptions{VersionID: versionID})
}

func (b bucket) has(key string) bool {
	b.t.Helper()
	_, err := b.StatObject(b.t.Context(), b.name, key, minio.StatObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return false
	}
	must(b.t, err)
	return true
}

func (b bucket) wantContent(key string, want []byte) {
	b.t.Helper()
	o, err := b.GetObject(b.t.Context(), b.name, key, minio.GetObjectOptions{})
	must(b.t, err)
	defer o.Close()
	if got, err := io.ReadAll(o); err != nil || !bytes.Equal(got, want) {
		b.t.Errorf("%s/%s: read %d bytes that are not the %d stored bytes: %v", b.name, key, len(got), len(want), err)
	}
}
