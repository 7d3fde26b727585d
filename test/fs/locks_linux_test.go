package fs

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// dialog is a program that responds to each input with one line.
type dialog struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

func startDialog(t *testing.T, program string, args ...string) *dialog {
	t.Helper()
	need(t, program)
	cmd := exec.CommandContext(t.Context(), program, args...)
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	must(t, errors.Join(inErr, outErr, cmd.Start()))
	d := &dialog{t, cmd, in, bufio.NewReader(out)}
	t.Cleanup(d.end)
	return d
}

// expect sends a line, and fails the test unless the response contains the wanted text.
func (d *dialog) expect(input, want string) {
	d.t.Helper()
	_, err := fmt.Fprintln(d.in, input)
	must(d.t, err)
	if got, err := d.out.ReadString('\n'); !strings.Contains(got, want) {
		d.t.Fatalf("%s: got %q, %v; want %q", input, got, err, want)
	}
}

func (d *dialog) end() {
	_ = d.in.Close() // The program may have ended already.
	_ = d.cmd.Wait() // The status repeats the errors that expect has checked.
}

// TestSQLiteWAL moves a database in WAL mode between two hosts, first by closing it and then by stopping its mount.
func TestSQLiteWAL(t *testing.T) {
	t.Parallel()
	const insert = "INSERT INTO t VALUES (1); SELECT 'rows: ' || count(*) FROM t;"
	c := newSmallCluster(t, "").start("--lease-ttl", "2s")
	a, b := c.mount(), c.mount()
	first, neighbor := startDialog(t, "sqlite3", a.path("db")), startDialog(t, "sqlite3", a.path("db"))
	first.expect("PRAGMA journal_mode = WAL;", "wal")
	first.expect("CREATE TABLE t (v); "+insert, "rows: 1")
	neighbor.expect(insert, "rows: 2")

	second := startDialog(t, "sqlite3", b.path("db"))
	second.expect("SELECT count(*) FROM t;", "locking protocol")
	first.expect(insert, "rows: 3")
	first.end()
	neighbor.end()
	second.expect(insert, "rows: 4")

	// The stopped host is in a transaction, so it needs no further lock to commit.
	second.expect("BEGIN; "+insert, "rows: 5")
	must(t, b.Signal(syscall.SIGSTOP))
	third := startDialog(t, "sqlite3", a.path("db"))
	third.expect("INSERT INTO t VALUES (2); "+insert, "rows: 6")
	must(t, b.Signal(syscall.SIGCONT))
	second.expect("COMMIT; SELECT 'committed';", "disk I/O error")
	second.end()
	third.end()
	if got := run(t, b.Dir, "sqlite3", "db", "PRAGMA integrity_check; SELECT count(*) FROM t;"); got != "ok\n6" {
		t.Errorf("the integrity check and the number of rows are %q", got)
	}
}

// TestMappedCounter lets two hosts take turns to increment a counter in a shared mapping, under a lock.
func TestMappedCounter(t *testing.T) {
	t.Parallel()
	const program = `
import fcntl, mmap, sys
f = open(sys.argv[1], 'r+b')
counter = mmap.mmap(f.fileno(), 1)
while line := sys.stdin.readline():
    lock = getattr(fcntl, line.strip())
    lock(f, fcntl.LOCK_EX)
    counter[0] = value = counter[0] + 1
    lock(f, fcntl.LOCK_UN)
    print(value, flush=True)
`
	c := startSmallCluster(t)
	a, b := c.mount(), c.mount()
	must(t, writeSynced(a.path("counter"), []byte{0}))
	hosts := []*dialog{startDialog(t, "python3", "-c", program, a.path("counter")), startDialog(t, "python3", "-c", program, b.path("counter"))}
	for i, lock := range []string{"flock", "flock", "flock", "flock", "lockf", "lockf", "lockf"} {
		hosts[i%2].expect(lock, fmt.Sprint(i+1))
	}
}
