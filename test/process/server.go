package process

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// Server is a process of foci serve or foci up.
type Server struct {
	Nodes []Node // Nodes lists the processes that foci up has started.

	cmd   *exec.Cmd
	ended chan struct{}
}

// Serve runs foci serve with a configuration file and further arguments, and returns when it is ready.
func Serve(binary, config string, stderr io.Writer, timeout time.Duration, args ...string) (*Server, error) {
	return Start(serveCommand(binary, config, append([]string{"--json"}, args...)), stderr, timeout)
}

// serveCommand gives the server its own configuration directory. A server with a list of disks saves a context there.
// If the directory were shared, the commands of a later test on the same port would use that context's credential.
func serveCommand(binary, config string, args []string) *exec.Cmd {
	cmd := exec.Command(binary, append([]string{"serve", "--config", config}, args...)...)
	home := config + ".home"
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+home, "HOME="+home)
	return cmd
}

// Up runs foci up with a directory, its first port and further flags, and returns when
// all nodes are ready.
func Up(binary, dir string, port int, stderr io.Writer, timeout time.Duration, flags ...string) (*Server, error) {
	args := append([]string{"up", "--json", "--dir", dir, "--port", strconv.Itoa(port)}, flags...)
	return Start(exec.Command(binary, args...), stderr, timeout)
}

// Start runs a prepared foci serve or foci up command with the flag --json, and returns when it is ready.
func Start(cmd *exec.Cmd, stderr io.Writer, timeout time.Duration) (*Server, error) {
	s := &Server{cmd: cmd, ended: make(chan struct{})}
	s.cmd.Stderr = stderr
	stdout, err := s.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := s.cmd.Start(); err != nil {
		return nil, err
	}
	ready := make(chan struct{}, 1)
	go func() {
		defer close(s.ended)
		Events(stdout, func(e Event) {
			if e.Event == Ready {
				s.Nodes = e.Nodes
				ready <- struct{}{}
			}
		})
		_ = s.cmd.Wait() // the exit status is available in ProcessState
	}()
	select {
	case <-ready:
		return s, nil
	case <-s.ended:
		return nil, fmt.Errorf("%v ended before it was ready: %v", cmd, s.cmd.ProcessState)
	case <-time.After(timeout):
		s.Kill()
		return nil, fmt.Errorf("%v was not ready within %v", cmd, timeout)
	}
}

// PID returns the process ID.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Kill ends the process with SIGKILL and returns when it is gone.
func (s *Server) Kill() {
	_ = s.cmd.Process.Kill() // the process may have exited already
	<-s.ended
}

// Stop sends SIGTERM and waits for the process to exit. It returns an error unless the process
// exits successfully within the given time.
func (s *Server) Stop(timeout time.Duration) error {
	_ = s.cmd.Process.Signal(syscall.SIGTERM) // the process may have exited already
	select {
	case <-s.ended:
	case <-time.After(timeout):
		s.Kill()
		return fmt.Errorf("%v did not end within %v of SIGTERM", s.cmd, timeout)
	}
	if !s.cmd.ProcessState.Success() {
		return fmt.Errorf("%v: %v", s.cmd, s.cmd.ProcessState)
	}
	return nil
}
