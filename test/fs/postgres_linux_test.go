package fs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestPostgreSQL runs pgbench on a mount. A stall of the cluster must cause no error, and every transaction that
// pgbench saw committed must survive a SIGKILL of the mount.
func TestPostgreSQL(t *testing.T) {
	pg := newPostgres(t)
	c := startCluster(t)
	m := c.mount("--allow-other")
	sized(pg.initializeByCopy, pg.initialize)(m)
	server := pg.start()
	pg.createTables()
	setupLog := pg.log()
	// The clients wait for each other's row locks, so their deadlock timers expire during the stall. Do not add a rate
	// limit: a client would then rarely have a timer running while it is blocked in a call to the mount.
	bench := pg.startBench()
	pg.advance(bench)

	signalQuorum := func(s syscall.Signal) {
		for _, n := range c.Nodes[1:] {
			must(t, syscall.Kill(n.PID(), s))
		}
	}
	signalQuorum(syscall.SIGSTOP)
	time.Sleep(5 * time.Second)
	signalQuorum(syscall.SIGCONT)
	pg.advance(bench)
	pg.run("psql", "--command", "checkpoint")
	pg.advance(bench)
	if complaint := regexp.MustCompile(`(WARNING|ERROR|PANIC):.*`).FindString(pg.log()[len(setupLog):]); complaint != "" {
		t.Fatalf("PostgreSQL logged %s", complaint)
	}

	m.Kill()
	_ = testwait.Receive(t, patience, "pgbench to lose its connections", bench.ended)
	pg.stop(server, syscall.SIGQUIT)
	var committed int
	_, summary, _ := strings.Cut(bench.output.String(), "number of transactions actually processed:")
	if _, err := fmt.Sscan(summary, &committed); err != nil || committed == 0 {
		t.Fatalf("pgbench reported no transactions: %s", &bench.output)
	}

	m.start(m.Dir)
	server = pg.start()
	pg.verify(committed)
	pg.stop(server, syscall.SIGINT)
	pg.run("pg_checksums", "--check")
	m.finish()
}

// nobody is the user who runs PostgreSQL, which refuses to run as root.
const nobody = 65534

// postgres is a database that listens only on a Unix socket.
type postgres struct {
	t    *testing.T
	bin  string // bin holds the programs.
	home string // home is a local directory for the socket and the log.
	data string // data is the data directory on the mount.
}

func newPostgres(t *testing.T) *postgres {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.Skip("needs the Debian package postgresql")
	}
	pg := &postgres{t: t, bin: filepath.Dir(found[len(found)-1]), home: t.TempDir()}
	must(t, os.Chmod(filepath.Dir(pg.home), 0o755))
	must(t, os.Chown(pg.home, nobody, nobody))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("output of PostgreSQL:\n%s", tail(pg.log(), 8<<10))
		}
	})
	return pg
}

// initialize runs initdb on the mount.
func (pg *postgres) initialize(m *mount) {
	must(pg.t, os.Chmod(m.c.dir, 0o755))
	pg.initdb(m.path("data"))
}

// initializeByCopy runs initdb in a local directory, and copies the result to the mount. It leaves out the
// template databases, which hold two thirds of the files.
func (pg *postgres) initializeByCopy(m *mount) {
	must(pg.t, os.Chmod(m.c.dir, 0o755))
	pg.initdb(filepath.Join(pg.home, "local"), "--no-sync")
	drop := pg.command("postgres", "--single", "-F", "--exit_on_error=on", "postgres")
	drop.Stdin = strings.NewReader("update pg_database set datistemplate = false\ndrop database template0\ndrop database template1\n")
	_, err := output(drop)
	must(pg.t, err)
	run(pg.t, pg.home, "cp", "-a", pg.data, m.path("data"))
	must(pg.t, syncPath(m.Dir))
	pg.data = m.path("data")
}

func (pg *postgres) initdb(dir string, flags ...string) {
	pg.data = dir
	must(pg.t, os.Mkdir(pg.data, 0o700))
	must(pg.t, os.Chown(pg.data, nobody, nobody))
	pg.run("initdb", append(flags, "--data-checksums", "--auth", "trust", "--wal-segsize", "1")...)
}

// fewAccounts is the number of pgbench's accounts with FOCI_FS=ci. The smallest scale of pgbench has 100,000 accounts.
const fewAccounts = "5000"

// createTables creates and fills the tables of pgbench.
func (pg *postgres) createTables() {
	if isFull() {
		pg.run("pgbench", "--initialize", "--quiet", "--scale", "10")
		return
	}
	pg.run("pgbench", "--initialize", "--init-steps", "tp")
	pg.run("psql", "--command", `insert into pgbench_branches values (1, 0);
		insert into pgbench_tellers select generate_series(1, 10), 1, 0;
		insert into pgbench_accounts select generate_series(1, `+fewAccounts+`), 1, 0, ''`)
}

// startBench runs pgbench's default transaction on the tables from createTables, until the server stops.
func (pg *postgres) startBench() *program {
	args := []string{"--no-vacuum", "--client", "4", "--time", "3600"}
	if !isFull() {
		path, script := filepath.Join(pg.home, "script"), pg.run("pgbench", "--show-script", "tpcb-like")
		must(pg.t, os.WriteFile(path, []byte(strings.ReplaceAll(script, "100000", fewAccounts)+"\n"), 0o644))
		args = append(args, "--file", path)
	}
	return pg.background("pgbench", args...)
}

func (pg *postgres) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(pg.t.Context(), filepath.Join(pg.bin, name), args...)
	cmd.Dir, cmd.Env = pg.home, []string{"LC_ALL=C", "PGDATA=" + pg.data, "PGHOST=" + pg.home, "PGDATABASE=postgres"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	return cmd
}

func (pg *postgres) run(name string, args ...string) string {
	pg.t.Helper()
	out, err := output(pg.command(name, args...))
	must(pg.t, err)
	return out
}

func (pg *postgres) background(name string, args ...string) *program {
	p := &program{Cmd: pg.command(name, args...), ended: make(chan error, 1)}
	p.Stdout, p.Stderr = &p.output, &p.output
	must(pg.t, p.Start())
	go func() { p.ended <- p.Wait() }()
	return p
}

// start returns when the server has recovered and accepts connections.
func (pg *postgres) start() *program {
	server := pg.background("postgres", "-k", pg.home, "--listen_addresses=", "--restart_after_crash=off", "--shared_buffers=16MB",
		"--logging_collector=on", "--log_directory="+pg.home, "--log_filename=log")
	testwait.True(pg.t, patience, "PostgreSQL to start", func() bool {
		pg.wantRunning(server)
		return pg.command("pg_isready").Run() == nil
	})
	return server
}

func (pg *postgres) stop(server *program, s syscall.Signal) {
	_ = server.Process.Signal(s) // The server exits by itself after a crash.
	_ = testwait.Receive(pg.t, patience, "PostgreSQL to stop", server.ended)
}

func (pg *postgres) wantRunning(p *program) {
	pg.t.Helper()
	if len(p.ended) > 0 {
		pg.t.Fatalf("%v ended: %v: %s", p.Cmd, <-p.ended, &p.output)
	}
}

func (pg *postgres) log() string {
	text, err := os.ReadFile(filepath.Join(pg.home, "log"))
	must(pg.t, err)
	return string(text)
}

func (pg *postgres) number(query string) int {
	pg.t.Helper()
	n, err := strconv.Atoi(pg.run("psql", "--no-psqlrc", "--tuples-only", "--command", query))
	must(pg.t, err)
	return n
}

// transactions returns how many of pgbench's transactions the database holds.
func (pg *postgres) transactions() int { return pg.number("select count(*) from pgbench_history") }

// advance waits until pgbench has committed more transactions.
func (pg *postgres) advance(bench *program) {
	goal := pg.transactions() + sized(40, 5000)
	testwait.True(pg.t, patience, "pgbench to make progress", func() bool {
		pg.wantRunning(bench)
		return pg.transactions() >= goal
	})
}

// verify checks that the committed transactions are present, and that every transaction is complete.
func (pg *postgres) verify(committed int) {
	if stored := pg.transactions(); stored < committed {
		pg.t.Errorf("the database holds %d of %d committed transactions", stored, committed)
	}
	want := pg.number("select sum(delta) from pgbench_history")
	for table, column := range map[string]string{"accounts": "abalance", "tellers": "tbalance", "branches": "bbalance"} {
		if got := pg.number("select sum(" + column + ") from pgbench_" + table); got != want {
			pg.t.Errorf("the balances of the %s add up to %d, want %d", table, got, want)
		}
	}
	pg.run("pg_amcheck", "--install-missing", "--heapallindexed", "--relation", "pgbench_*")
}
