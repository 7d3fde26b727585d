package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/internal/testing/testports"
)

const (
	nodes    = 3
	ports    = 12          // that a system may take
	patience = time.Minute // of each step of a start
	region   = "us-east-1"

	// The key pair of systems that are told one, in the form that Garage wants.
	accessKey = "GK000000000000000000000001"
	secretKey = "0000000000000000000000000000000000000000000000000000000000000001"
)

// system is a store that speaks S3.
type system struct {
	name   string
	binary string
	// start starts the processes. They serve S3 at the server's address 0, perhaps not at once.
	start func(*server) error
}

// server is a system that runs.
type server struct {
	system
	*minio.Client
	dir            string
	port           int // the first of its ports
	access, secret string
	undo           []func()
}

// open starts the system in a new directory below dir, and waits until it bears a load:
// SeaweedFS makes its volumes then, and fails some puts meanwhile.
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

func (s *server) begin(ctx context.Context) error {
	port, release, err := testports.Find(ports)
	if err != nil {
		return err
	}
	s.port, s.undo = port, append(s.undo, release)
	if err := s.start(s); err != nil {
		return err
	}
	s.Client, err = minio.New(s.addr(0), &minio.Options{
		Creds: credentials.NewStaticV4(s.access, s.secret, ""), Region: region,
		Transport: &http.Transport{MaxIdleConnsPerHost: callers, DisableCompression: true},
	})
	if err != nil {
		return err
	}
	return eventually(func() error {
		made := s.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}) // fails if an earlier try has made it
		if _, _, err := s.measure(ctx, make([]byte, 2<<10), 200, time.Second); err != nil {
			return errors.Join(made, err)
		}
		return nil
	})
}

// explain adds the name of the system and the end of its log to an error.
func (s *server) explain(err error) error {
	log, _ := os.ReadFile(s.path("log")) // there may be none
	return fmt.Errorf("%s: %w\n%s", s.name, err, log[max(0, len(log)-2000):])
}

// stop ends the processes and removes their data.
func (s *server) stop() {
	for _, undo := range slices.Backward(s.undo) {
		undo()
	}
}

// addr is the i-th of the addresses that the server may take.
func (s *server) addr(i int) string { return fmt.Sprintf("127.0.0.1:%d", s.port+i) }

// path names a file in the server's directory.
func (s *server) path(format string, a ...any) string {
	return filepath.Join(s.dir, fmt.Sprintf(format, a...))
}

// spawn runs the system's binary until the server stops.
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
	s.undo = append(s.undo, func() {
		_ = c.Process.Kill() // it may have ended by itself
		_ = c.Wait()
	})
	return nil
}

// command runs the system's binary until it succeeds, and returns what it printed.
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

// eventually repeats a step of a start until it succeeds: processes do not say when they are ready.
func eventually(try func() error) error {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if err := try(); err == nil || time.Since(began) > patience {
			return err
		}
	}
}
