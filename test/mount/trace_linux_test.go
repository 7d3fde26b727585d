package mount

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// trace starts foci fs trace, and returns a function that reads its output up to a matching line.
func (m *machine) trace(flags ...string) (await func(pattern string)) {
	cmd := m.command(binary, append([]string{"fs", "trace", m.dir}, flags...)...)
	out, err := cmd.StdoutPipe()
	m.check(err)
	cmd.Stderr = cmd.Stdout
	m.check(cmd.Start())
	m.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	lines := bufio.NewScanner(out)
	return func(pattern string) {
		m.t.Helper()
		for want := regexp.MustCompile(pattern); lines.Scan(); m.t.Log(lines.Text()) {
			if want.Match(lines.Bytes()) {
				return
			}
		}
		m.t.Fatalf("the trace has no line that matches %s (%v)", pattern, lines.Err())
	}
}

func TestTraceShowsCalls(t *testing.T) {
	m := start(t)
	m.expect(1, "not mounted here", binary, "fs", "trace", m.dir)
	m.mount("home")
	await := m.trace()
	await("tracing")
	m.write("a\x1b", "x")
	await(`ms +pid \d+ +lookup +"/a\\x1b" +no such file`)
	await(`write +"/a\\x1b" +ok`)

	m.write("f", "x")
	f, err := os.Open(filepath.Join(m.dir, "f"))
	m.check(err)
	defer f.Close()
	m.check(unix.Flock(int(f.Fd()), unix.LOCK_EX))
	blocked := m.command("flock", f.Name(), "true")
	m.check(blocked.Start())
	await(`setlkw +/f +still waiting for a file lock held by session \d+ on `)
	m.trace("--json", "--min-latency", "1s")(`"event":"waiting".*"op":"setlkw","path":"/f".*"wait":"lock"`)
	m.check(unix.Flock(int(f.Fd()), unix.LOCK_UN))
	m.check(blocked.Wait())
	await(`setlkw +/f +ok, waited for `)
}

func TestTraceSocketRefusesOtherUsers(t *testing.T) {
	m := start(t)
	m.mount("home")
	var st unix.Stat_t
	m.check(unix.Stat(m.dir, &st))
	// The raw system call changes the user of this thread only.
	become := func(user uintptr) {
		if _, _, errno := syscall.RawSyscall(unix.SYS_SETRESUID, 0, user, 0); errno != 0 {
			t.Fatal(errno)
		}
	}
	runtime.LockOSThread()
	become(1000)
	c, err := net.Dial("unix", fmt.Sprintf("@foci/trace/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev)))
	become(0)
	runtime.UnlockOSThread()
	m.check(err)
	defer c.Close()
	_, _ = c.Write(make([]byte, 8)) // The mount may have closed the connection already.
	if n, _ := io.ReadFull(c, make([]byte, 1)); n > 0 {
		t.Error("another user has received a trace")
	}
}
