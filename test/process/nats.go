package process

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// NATS is a nats-server process with JetStream, on loopback. It keeps its port and its streams across restarts.
type NATS struct {
	URL string

	t    testing.TB
	addr string
	args []string
	cmd  *exec.Cmd
}

// StartNATS starts a server with additional flags, and kills it when the test ends. It skips the test if nats-server
// is not installed.
func StartNATS(t testing.TB, flags ...string) *NATS {
	t.Helper()
	if _, err := exec.LookPath("nats-server"); err != nil {
		t.Skip("nats-server is not in PATH: install Debian's package nats-server")
	}
	port, dir := testports.Reserve(t, 1), t.TempDir()
	log := filepath.Join(dir, "nats.log")
	s := &NATS{t: t, addr: fmt.Sprint("127.0.0.1:", port)}
	s.URL, s.args = "nats://"+s.addr, append([]string{"-js", "-sd", dir, "-a", "127.0.0.1", "-p", strconv.Itoa(port), "-l", log}, flags...)
	t.Cleanup(func() {
		if s.Kill(); t.Failed() {
			text, _ := os.ReadFile(log) // A server that never started has no log.
			t.Logf("output of nats-server:\n%s", text)
		}
	})
	s.Start()
	return s
}

// Start starts the stopped server, and returns when it accepts connections.
func (s *NATS) Start() {
	s.t.Helper()
	cmd := exec.Command("nats-server", s.args...)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
	testwait.Until(s.t, time.Minute, "nats-server to listen", func() error {
		conn, err := net.Dial("tcp", s.addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// Kill ends the server with SIGKILL.
func (s *NATS) Kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill() // The process may have ended already.
		_ = s.cmd.Wait()         // Wait reports the signal.
		s.cmd = nil
	}
}
