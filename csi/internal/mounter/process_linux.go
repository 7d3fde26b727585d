package mounter

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/mounting"
)

const (
	// startTimeout is how long a mount may take to become ready.
	startTimeout = 2 * time.Minute
	// maxLogTail is how much of a process's log is kept to explain its failure, in bytes.
	maxLogTail = 8 << 10
)

// process is a running foci mount.
type process struct {
	cmd        *exec.Cmd
	flags      []string
	credential string // credential is the path of the credential file.
	log        logTail
	signalOnce sync.Once
	ended      chan struct{}
	err        error // err is set before ended is closed.
}

// start starts a mount process, and returns when the mount is ready.
func (s *Service) start(dir string, m *Mount) error {
	credential, err := s.credentials.store(m.Credential, time.Now())
	if err != nil {
		return err
	}
	args := slices.Concat([]string{"mount", "--json", "--allow-other", "--credential=" + credential}, m.Connection, m.Flags, []string{"--", m.Source, dir})
	p := &process{cmd: exec.Command(s.program, args...), flags: m.Flags, credential: credential, ended: make(chan struct{})}
	output, outputEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer output.Close()
	p.cmd.Stdout, p.cmd.Stderr = outputEnd, &p.log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // A second signal would make the mount give up its changes.
	err = s.launch(dir, p)
	_ = outputEnd.Close() // Only the new process writes.
	if err != nil {
		return err
	}
	_ = output.SetReadDeadline(time.Now().Add(startTimeout)) // A pipe supports deadlines.
	var ready mounting.Ready
	if err := json.NewDecoder(io.LimitReader(output, maxMessage)).Decode(&ready); err != nil {
		if failure := p.stop(); failure != nil {
			return failure
		}
		return &foci.Error{Kind: foci.Unreachable, Where: dir, Msg: "the mount did not become ready", Err: err, Fix: "run foci node ls to see which nodes are down"}
	}
	slog.Info("mounted", "source", m.Source, "dir", dir, "pid", ready.PID, "read_only", ready.ReadOnly)
	return nil
}

// launch starts a process, and tracks it until it exits.
func (s *Service) launch(dir string, p *process) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return &foci.Error{Kind: foci.Unreachable, Msg: "the mount service is stopping", Fix: "repeat the request"}
	}
	if err := p.cmd.Start(); err != nil {
		return fmt.Errorf("cannot start the mount process: %w", err)
	}
	s.processes[dir] = p
	go func() {
		if err := p.cmd.Wait(); err != nil {
			p.err = p.log.explain(err)
			slog.Error("a mount process has failed", "dir", dir, "err", p.err.Error())
		}
		s.mu.Lock()
		delete(s.processes, dir)
		close(p.ended)
		s.mu.Unlock()
		s.removeRemains(dir)
	}()
	return nil
}

// stop makes the process store its changes and exit, and returns the process's failure.
func (p *process) stop() error {
	p.signalOnce.Do(func() { _ = p.cmd.Process.Signal(syscall.SIGTERM) }) // The process may have exited.
	<-p.ended
	return p.err
}

func (p *process) endsWithin(d time.Duration) bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(d):
		return false
	}
}

// logTail copies a process's log to the service's log, and keeps the end.
type logTail struct{ end []byte }

func (t *logTail) Write(text []byte) (int, error) {
	_, _ = os.Stderr.Write(text) // The mount must keep running without a log.
	t.end = append(t.end, text...)
	t.end = t.end[max(len(t.end)-maxLogTail, 0):]
	return len(text), nil
}

// explain returns the error that foci mount --json has printed as its last line, or else the exit status.
func (t *logTail) explain(exit error) error {
	text := bytes.TrimSpace(t.end)
	var printed struct{ Error, Kind string }
	if json.Unmarshal(text[bytes.LastIndexByte(text, '\n')+1:], &printed) != nil || printed.Error == "" {
		return &foci.Error{Kind: foci.Internal, Msg: "the mount process has ended", Err: exit, Fix: "see the log of the mounter pod"}
	}
	e := &foci.Error{Msg: printed.Error}
	for kind := range foci.NumKinds {
		if kind.String() == printed.Kind {
			e.Kind = kind
		}
	}
	return e
}
