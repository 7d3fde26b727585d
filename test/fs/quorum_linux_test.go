package fs

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestNoQuorum kills two of the three nodes. Calls that need the nodes must wait instead of
// failing, must end on a signal, and must continue when a node returns. The long outage outlasts
// the mount's lease and the client's timeout of 30 s.
func TestNoQuorum(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]time.Duration{"short": 2 * time.Second, "long": 35 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			loseQuorum(t, outage)
		})
	}
}

func loseQuorum(t *testing.T, outage time.Duration) {
	c := startCluster(t)
	m := c.mount()
	text := strings.Repeat("stored\n", 10_000)
	for _, dir := range []string{"a", "b", "c", "d"} { // the kernel serializes some calls within a directory
		must(t, os.Mkdir(m.path(dir), 0o755))
		must(t, os.WriteFile(m.path(dir, "old"), []byte(text), 0o644))
	}
	m.remount()
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()

	write := func(dir string) *program {
		return background(t, "written", "dd", "of="+m.path(dir, "new"), "conv=fsync", "status=none")
	}
	reader, writer := background(t, "", "cat", m.path("a/old")), write("b")
	interrupted := []*program{background(t, "", "cat", m.path("c/old")), write("d")}
	time.Sleep(outage)
	for _, p := range append(interrupted, reader, writer) {
		select {
		case err := <-p.ended:
			t.Fatalf("%v did not wait for the quorum: %v: %.200s", p.Cmd, err, &p.output)
		default:
		}
	}
	for _, p := range interrupted {
		must(t, p.Process.Signal(syscall.SIGTERM))
		if testwait.Receive(t, patience, "an interrupted call returns", p.ended) == nil {
			t.Fatalf("%v succeeded without a quorum", p.Cmd)
		}
	}

	must(t, c.Nodes[0].Start(binary, patience))
	began := time.Now()
	for _, p := range []*program{reader, writer} {
		if err := testwait.Receive(t, patience, "a waiting call continues", p.ended); err != nil {
			t.Fatalf("%v: %v: %s", p.Cmd, err, &p.output)
		}
	}
	t.Logf("the calls continued %v after the quorum returned", time.Since(began).Round(time.Millisecond))
	if reader.output.String() != text {
		t.Errorf("the waiting reader got %d bytes: %.100q", reader.output.Len(), &reader.output)
	}
	must(t, c.Nodes[1].Start(binary, patience))
	m.remount()
	m.expect("b/new", []byte("written"))
	m.finish()
}

// program is a command that runs in the background.
type program struct {
	*exec.Cmd
	output strings.Builder // may be read after a receive from ended
	ended  chan error
}

func background(t *testing.T, input, name string, args ...string) *program {
	t.Helper()
	p := &program{Cmd: exec.CommandContext(t.Context(), name, args...), ended: make(chan error, 1)}
	p.Stdin, p.Stdout, p.Stderr = strings.NewReader(input), &p.output, &p.output
	must(t, p.Start())
	go func() { p.ended <- p.Wait() }()
	return p
}
