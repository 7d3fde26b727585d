package deploy

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// patience is a time limit that only a hang can reach.
const patience = 3 * time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// until is testwait.Until for conditions that are costly to check.
func until(t *testing.T, what string, condition func() error) {
	t.Helper()
	slow := time.NewTicker(250 * time.Millisecond)
	defer slow.Stop()
	testwait.Until(t, patience, what, func() error {
		err := condition()
		if err != nil {
			<-slow.C
		}
		return err
	})
}

// object is a decoded JSON or YAML object.
type object = map[string]any

// at returns the value at a path of keys and indexes, or nil.
func at(v any, path ...any) any {
	for _, step := range path {
		if i, isIndex := step.(int); !isIndex {
			v = fields(v)[step.(string)]
		} else if items := list(v); i < len(items) {
			v = items[i]
		} else {
			return nil
		}
	}
	return v
}

func text(v any, path ...any) string { s, _ := at(v, path...).(string); return s }

func list(v any, path ...any) []any { l, _ := at(v, path...).([]any); return l }

func fields(v any, path ...any) object { o, _ := at(v, path...).(object); return o }

// named returns the item with the given name, or nil.
func named(items []any, name string) any {
	for _, item := range items {
		if text(item, "name") == name {
			return item
		}
	}
	return nil
}

// logged is a process whose output goes to a file.
type logged struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

func launch(cmd *exec.Cmd, log string) (*logged, error) {
	f, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cmd.Stdout, cmd.Stderr = f, f
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &logged{cmd, log, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // The exit status is in ProcessState.
		close(p.ended)
	}()
	return p, nil
}

// startLogged starts a process, and kills it when the test ends.
func startLogged(t *testing.T, cmd *exec.Cmd, log string) *logged {
	t.Helper()
	p, err := launch(cmd, log)
	check(t, err)
	t.Cleanup(p.kill)
	return p
}

func (p *logged) kill() {
	_ = p.cmd.Process.Kill() // The process may have exited.
	<-p.ended
}

// wait waits until the process has exited, and checks whether it has succeeded.
func (p *logged) wait(t *testing.T, success bool) {
	t.Helper()
	testwait.Receive(t, patience, "the process exits", p.ended)
	if p.cmd.ProcessState.Success() != success {
		t.Fatalf("%v: %v\n%s", p.cmd, p.cmd.ProcessState, lastLines(p.output(), 20))
	}
}

func (p *logged) stop(t *testing.T) {
	t.Helper()
	check(t, p.cmd.Process.Signal(syscall.SIGTERM))
	p.wait(t, true)
}

func (p *logged) output() string {
	text, _ := os.ReadFile(p.log) // The file exists since the process has started.
	return string(text)
}

// awaitLine waits until the process has printed a text.
func (p *logged) awaitLine(t *testing.T, want string) {
	t.Helper()
	until(t, "the process prints "+want, func() error { return contains(p.output(), want) })
}

func contains(text, want string) error {
	if !strings.Contains(text, want) {
		return fmt.Errorf("%q is missing from:\n%s", want, lastLines(text, 30))
	}
	return nil
}

func lastLines(text string, n int) string {
	lines := strings.SplitAfter(text, "\n")
	return strings.Join(lines[max(len(lines)-n, 0):], "")
}

// status returns the status of a GET request, or 0 if there is no response.
func status(c *http.Client, url string) int {
	response, err := c.Get(url)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

// s3User is an S3 client for the bucket docs.
type s3User struct{ *minio.Client }

// newS3User returns a client that never retries a request. The transport is nil for plain HTTP.
func newS3User(t *testing.T, addr, accessKey, secretKey string, secure http.RoundTripper) s3User {
	t.Helper()
	c, err := minio.New(addr, &minio.Options{
		Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "us-east-1", MaxRetries: 1, Secure: secure != nil, Transport: secure,
	})
	check(t, err)
	return s3User{c}
}

// objectsPerBatch is large enough for every backend to own some objects of a batch.
const objectsPerBatch = 24

func content(key string) []byte { return bytes.Repeat([]byte(key), 100) }

// putBatch stores a batch of objects.
func (u s3User) putBatch(batch string) error {
	for i := range objectsPerBatch {
		key := fmt.Sprint(batch, "/", i)
		body := content(key)
		if _, err := u.PutObject(context.Background(), "docs", key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{}); err != nil {
			return fmt.Errorf("put %s: %w", key, err)
		}
	}
	return nil
}

// hasBatches reads the objects of some batches.
func (u s3User) hasBatches(batches ...string) error {
	for i := range objectsPerBatch * len(batches) {
		key := fmt.Sprint(batches[i/objectsPerBatch], "/", i%objectsPerBatch)
		r, _, _, err := minio.Core{Client: u.Client}.GetObject(context.Background(), "docs", key, minio.GetObjectOptions{})
		if err != nil {
			return fmt.Errorf("get %s: %w", key, err)
		}
		got, err := io.ReadAll(r)
		if r.Close(); err != nil || !bytes.Equal(got, content(key)) {
			return fmt.Errorf("get %s: wrong content (%v)", key, err)
		}
	}
	return nil
}

// isRefused returns nil if the server refuses the user's key pair.
func (u s3User) isRefused() error {
	if _, err := u.ListBuckets(context.Background()); minio.ToErrorResponse(err).StatusCode != http.StatusForbidden {
		return fmt.Errorf("the result is %v, want status 403", err)
	}
	return nil
}

// runFoci runs a command with the given environment.
func runFoci(env []string, args ...string) (string, error) {
	cmd := exec.Command(binary, args...)
	cmd.Env = env
	out, err := cmd.Output()
	if failed, ok := err.(*exec.ExitError); ok {
		err = fmt.Errorf("foci %s: %w: %s", strings.Join(args, " "), err, failed.Stderr)
	}
	return string(out), err
}
