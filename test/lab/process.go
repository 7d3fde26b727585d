package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/foci-store/foci/test/process"
)

// waitTimeout bounds every wait for a process.
const waitTimeout = 60 * time.Second

// Process is a foci process on a host.
type Process struct {
	host  *Host
	name  string
	cmd   *exec.Cmd
	log   string // path of the log file
	ready chan struct{}
	ended chan struct{}
}

// Start runs foci on the host and returns immediately. Use [Process.AwaitReady] to wait until a
// node is ready.
func (h *Host) Start(args ...string) *Process {
	h.lab.t.Helper()
	return h.start(binary, args...)
}

// start runs any program on the host.
func (h *Host) start(program string, args ...string) *Process {
	h.lab.t.Helper()
	p := &Process{host: h, name: fmt.Sprintf("%s-%d", h.name, len(h.all)), ready: make(chan struct{}), ended: make(chan struct{})}
	p.log = filepath.Join(h.dir, p.name+".log")
	log, err := os.Create(p.log)
	if err != nil {
		h.lab.t.Fatal(err)
	}
	defer log.Close()
	p.cmd = h.command(program, args...)
	p.cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=100") // Size.Live is derived from the heap's goal, so GOGC must be fixed.
	p.cmd.Dir, p.cmd.Stderr = h.dir, log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		h.lab.t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		h.lab.t.Fatal(err)
	}
	h.all = append(h.all, p)
	go func() {
		process.Events(stdout, func(e process.Event) {
			if e.Event == process.Ready {
				close(p.ready)
			}
		})
		_ = p.cmd.Wait() // the exit status is available in ProcessState
		close(p.ended)
	}()
	return p
}

// AwaitReady waits until the node serves.
func (p *Process) AwaitReady() {
	p.host.lab.t.Helper()
	select {
	case <-p.ready:
	case <-p.ended:
		p.host.lab.t.Fatalf("%s ended before it was ready: %v\n%s", p.name, p.cmd.ProcessState, p.stderr())
	case <-time.After(waitTimeout):
		p.host.lab.t.Fatalf("%s was not ready within %v", p.name, waitTimeout)
	}
}

// stderr returns the process's standard error.
func (p *Process) stderr() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// Kill ends the process at once and waits until it is gone. The kernel resets
// its connections meanwhile.
func (p *Process) Kill() {
	p.signal(syscall.SIGCONT)
	p.signal(syscall.SIGKILL)
	<-p.ended
}

// Freeze suspends the process with SIGSTOP. The kernel keeps acknowledging its TCP packets.
func (p *Process) Freeze() { p.signal(syscall.SIGSTOP) }

// Thaw resumes a frozen process.
func (p *Process) Thaw() { p.signal(syscall.SIGCONT) }

// Stop asks the process to exit and waits for it.
func (p *Process) Stop() {
	p.signal(syscall.SIGCONT)
	p.signal(syscall.SIGTERM)
	select {
	case <-p.ended:
	case <-time.After(waitTimeout):
		p.host.lab.t.Errorf("%s did not stop within %v", p.name, waitTimeout)
		p.Kill()
	}
}

// Wait waits for the process to end by itself.
func (p *Process) Wait(within time.Duration) error {
	within = patient(within)
	select {
	case <-p.ended:
	case <-time.After(within):
		return fmt.Errorf("%s has not ended within %v\n%s", p.name, within, p.stderr())
	}
	if !p.cmd.ProcessState.Success() {
		return fmt.Errorf("%s: %v\n%s", p.name, p.cmd.ProcessState, p.stderr())
	}
	return nil
}

func (p *Process) signal(s syscall.Signal) {
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.host.lab.t.Errorf("%s: %v", p.name, err)
	}
}

// stopAll kills the remaining processes. A test that needs a graceful shutdown must call Stop.
func (h *Host) stopAll() {
	for _, p := range h.all {
		p.Kill()
	}
}

// Memory is the process's resident memory in bytes.
func (p *Process) Memory() int64 {
	p.host.lab.t.Helper()
	m, err := process.MemoryOf(p.cmd.Process.Pid)
	if err != nil {
		p.host.lab.t.Fatalf("%s: %v", p.name, err)
	}
	return m.Resident
}
