package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/internal/testing/testports"
)

const (
	nodes    = 3
	ports    = 13          // number of ports reserved for a system
	patience = time.Minute // timeout of each startup step
	region   = "us-east-1"

	// Credentials for systems that accept a preset key pair, in the format that Garage requires.
	accessKey = "GK000000000000000000000001"
	secretKey = "0000000000000000000000000000000000000000000000000000000000000001"
)

// system is an S3-compatible store.
type system struct {
	name   string
	binary string
	// start starts the processes. They serve S3 at addr(0), but may not be ready when start returns.
	start func(*server) error
}

// server is a running system.
type server struct {
	system
	*minio.Client
	dir            string
	port           int // first reserved port
	access, secret string
	pids           []int       // pids lists the processes of the nodes, in the order of their start.
	supervisors    []int       // supervisors lists the other processes of the system, such as foci up.
	running        []*exec.Cmd // running lists the processes that spawn has started since the last terminate.
	undo           []func()
	clientTLS      *tls.Config // clientTLS is nil unless the system serves HTTPS.
	compresses     bool        // compresses turns on Garage's compression.
}

// open starts the system in a new directory below dir and waits until a warm-up load succeeds.
// SeaweedFS creates its volumes under the first load and fails some puts while it does.
func (y system) open(ctx context.Context, dir string) (_ *server, err error) {
	s := &server{system: y, access: accessKey, secret: secretKey}
	if s.dir, err = os.MkdirTemp(dir, "data-"); err != nil {
		return nil, err
	}
	s.undo = append(s.undo, func() { _ = os.RemoveAll(s.dir) })
	if err := s.begin(ctx); err != nil {
		defer s.stop()
		return nil, s.explain(err)
	}
	return s, nil
}

// connect reserves the ports, starts the system and creates the client.
func (s *server) connect() error {
	port, release, err := testports.Find(ports)
	if err != nil {
		return err
	}
	s.port, s.undo = port, append(s.undo, release)
	if err := s.start(s); err != nil {
		return err
	}
	s.Client, err = minio.New(s.addr(0), &minio.Options{
		Creds: credentials.NewStaticV4(s.access, s.secret, ""), Region: region, Secure: s.clientTLS != nil,
		Transport: &http.Transport{MaxIdleConnsPerHost: callers, DisableCompression: true, TLSClientConfig: s.clientTLS},
	})
	return err
}

func (s *server) begin(ctx context.Context) error {
	if err := s.connect(); err != nil {
		return err
	}
	return eventually(func() error {
		made := s.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}) // fails if an earlier attempt created the bucket
		if err := s.warmUp(ctx); err != nil {
			return errors.Join(made, err)
		}
		return nil
	})
}

// explain adds the name of the system and the end of its log to an error.
func (s *server) explain(err error) error {
	log, _ := os.ReadFile(s.path("log")) // the log may not exist
	return fmt.Errorf("%s: %w\n%s", s.name, err, log[max(0, len(log)-2000):])
}

// stop ends the processes and removes their data.
func (s *server) stop() {
	for _, undo := range slices.Backward(s.undo) {
		undo()
	}
}

// terminate asks the processes that spawn has started to exit, and waits for them. Their data stays.
func (s *server) terminate() {
	for _, c := range s.running {
		_ = c.Process.Signal(syscall.SIGTERM) // the process may have exited already
	}
	for _, c := range s.running {
		kill := time.AfterFunc(patience, func() { _ = c.Process.Kill() })
		_ = c.Wait()
		kill.Stop()
	}
	s.running = nil
}

// addr returns the loopback address of the server's i-th reserved port.
func (s *server) addr(i int) string { return fmt.Sprintf("127.0.0.1:%d", s.port+i) }

// path returns the path of a file in the server's directory.
func (s *server) path(format string, a ...any) string {
	return filepath.Join(s.dir, fmt.Sprintf(format, a...))
}

// dataDir returns the i-th data directory. With -disks, its parent is the mount point of a modelled disk.
func (s *server) dataDir(i int) string { return s.path("drive%d/data", i) }

// spawn starts the system's binary. The process runs until the server is stopped.
func (s *server) spawn(env []string, args ...string) error {
	log, err := os.OpenFile(s.path("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	c := exec.Command(s.binary, args...)
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), env...), log, log
	if err := c.Start(); err != nil {
		return err
	}
	s.pids, s.running = append(s.pids, c.Process.Pid), append(s.running, c)
	s.undo = append(s.undo, func() {
		_ = c.Process.Kill() // the process may have exited already
		_ = c.Wait()
	})
	return nil
}

// command runs the system's binary, retrying on failure, and returns its standard output.
func (s *server) command(input string, args ...string) (out string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	err = eventually(func() error {
		var complaint strings.Builder
		c := exec.CommandContext(ctx, s.binary, args...)
		c.Stdin, c.Stderr = strings.NewReader(input), &complaint
		b, err := c.Output()
		if out = strings.TrimSpace(string(b)); err != nil {
			return fmt.Errorf("%v: %w: %s", c, err, &complaint)
		}
		return nil
	})
	return out, err
}

// eventually retries a startup step until it succeeds or patience has passed. Polling is necessary
// because the processes do not signal readiness.
func eventually(try func() error) error {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if err := try(); err == nil || time.Since(began) > patience {
			return err
		}
	}
}
