package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// patience is a time limit that only a hang can reach.
const patience = 3 * time.Minute

// fewCollections lets a Go program use more memory and less CPU time. Nodes do not get this setting,
// because they tune the garbage collector themselves.
const fewCollections = "GOGC=400"

// toolEnv lowers the CPU time of a short-lived Go program. With one thread, the runtime does not spin while it waits for work.
var toolEnv = []string{fewCollections, "GOMAXPROCS=1"}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// until is testwait.Until for conditions that are costly to check. The pause between two checks grows with the time waited.
func until(t *testing.T, what string, condition func() error) {
	t.Helper()
	const shortest, longest = 250 * time.Millisecond, time.Second
	began, slow := time.Now(), time.NewTicker(shortest)
	defer slow.Stop()
	testwait.Until(t, patience, what, func() error {
		err := condition()
		if err != nil {
			slow.Reset(min(max(time.Since(began)/4, shortest), longest))
			<-slow.C
		}
		return err
	})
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

// child returns the PID of the process's only child.
func (p *logged) child(t *testing.T) string {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", p.cmd.Process.Pid))
	if err != nil {
		t.Fatalf("%v; the process has printed:\n%s", err, p.output())
	}
	return strings.TrimSpace(string(children))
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

// runFoci runs a command with the given environment.
func runFoci(env []string, args ...string) (string, error) {
	cmd := exec.Command(binary, args...)
	cmd.Env = slices.Concat(env, toolEnv)
	out, err := cmd.Output()
	if failed, ok := err.(*exec.ExitError); ok {
		err = fmt.Errorf("foci %s: %w: %s", strings.Join(args, " "), err, failed.Stderr)
	}
	return string(out), err
}
