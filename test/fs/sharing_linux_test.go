package fs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// TestCloseToOpen changes a file on one mount and reads it at once on the other, many times. The
// reader has usually cached the previous content. The kinds of change include those that keep the
// file's size or give its name to another inode.
func TestCloseToOpen(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	mounts := []*mount{c.mount(), c.mount("--write-back")}
	sizes := []int{10, 2048, 5000, 100, 70_000, 0, 3}
	var want []byte
	began := time.Now()
	checks := sized(71, 1000) // The combinations of writer, size and kind of change repeat after 70 checks.
	for i := range checks {
		writer, reader := mounts[i/7%2], mounts[1-i/7%2]
		file, data := writer.path("file"), content(i, sizes[i%len(sizes)])
		switch i % 5 {
		case 0:
			must(t, os.WriteFile(file, data, 0o644))
		case 1:
			data = content(i, len(want))
			must(t, writeWith(file, 0, data))
		case 2:
			must(t, writeWith(file, os.O_APPEND, data))
			data = append(want, data...)
		case 3:
			must(t, os.WriteFile(file+".new", data, 0o644))
			must(t, os.Rename(file+".new", file))
		case 4:
			must(t, os.Remove(file))
			must(t, writeWith(file, os.O_CREATE|os.O_EXCL, data))
		}
		want = data
		reader.expect("file", want)
	}
	t.Logf("%d checks took %v", checks, time.Since(began).Round(time.Millisecond))
	mounts[0].finish()
}

// writeWith opens a file with additional flags, writes to it and closes it.
func writeWith(path string, flags int, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|flags, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// TestConcurrentAppends appends numbered lines to one file from two writers on each of two mounts.
// One writer keeps the file open, and the other opens it for each line.
func TestConcurrentAppends(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	mounts := []*mount{c.mount(), c.mount()}
	lines := sized(60, 20_000)
	line := func(writer, i int) string {
		return fmt.Sprintf("%d %d %s\n", writer, i, strings.Repeat("x", (i*37+writer)%300))
	}
	var writers errgroup.Group
	for w := range 4 {
		writers.Go(func() error {
			path := mounts[w%2].path("log")
			f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
			if err != nil {
				return err
			}
			for i := 0; i < lines && err == nil; i++ {
				if w < 2 {
					_, err = f.WriteString(line(w, i))
				} else {
					err = writeWith(path, os.O_APPEND, []byte(line(w, i)))
				}
			}
			return errors.Join(err, f.Close())
		})
	}
	must(t, writers.Wait())
	text, err := os.ReadFile(mounts[0].path("log"))
	must(t, err)
	mounts[1].expect("log", text)
	var next [4]int
	turns, previous := 0, 0
	for got := range strings.Lines(string(text)) {
		w := int(got[0]-'0') % len(next)
		if got != line(w, next[w]) {
			t.Fatalf("after %v lines of the writers: got %q, want %q", next, got, line(w, next[w]))
		}
		if next[w]++; w%2 != previous {
			turns, previous = turns+1, w%2
		}
	}
	if next != [4]int{lines, lines, lines, lines} {
		t.Fatalf("the writers have %v lines in the file, want %d each", next, lines)
	}
	t.Logf("%d lines; the mounts took turns %d times", 4*lines, turns)
	mounts[0].finish()
}

// TestSQLiteWriters runs a sqlite3 process on each of two mounts. Each transaction adds a row and
// increments a shared counter, so a stale read shows as a wrong count even if the file stays valid.
func TestSQLiteWriters(t *testing.T) {
	t.Parallel()
	need(t, "sqlite3")
	c := startCluster(t)
	mounts := []*mount{c.mount(), c.mount()}
	rows := sized(20, 2000)
	run(t, mounts[0].Dir, "sqlite3", "db", `CREATE TABLE rows (seq INTEGER UNIQUE, writer INTEGER, n INTEGER, body BLOB, PRIMARY KEY (writer, n));
		CREATE TABLE counter (value INTEGER); INSERT INTO counter VALUES (0);`)
	var writers errgroup.Group
	for w, m := range mounts {
		writers.Go(func() error {
			var script strings.Builder
			fmt.Fprintf(&script, ".timeout %d\n", patience.Milliseconds())
			for n := range rows {
				fmt.Fprintf(&script, "BEGIN IMMEDIATE; UPDATE counter SET value = value + 1; "+
					"INSERT INTO rows SELECT value, %d, %d, randomblob(%d) FROM counter; COMMIT;\n", w, n, 1+n*97%6000)
				if n%5 == 0 { // SQLite's locks are not fair, so pause to let the other writer in
					script.WriteString(".shell sleep 0.05\n")
				}
			}
			cmd := exec.CommandContext(t.Context(), "sqlite3", "-bail", m.path("db"))
			cmd.Stdin = strings.NewReader(script.String())
			_, err := output(cmd)
			return err
		})
	}
	must(t, writers.Wait())
	mounts[1].remount()
	for _, m := range mounts {
		got := run(t, m.Dir, "sqlite3", "db", "PRAGMA integrity_check; SELECT value FROM counter; SELECT count(*) FROM rows GROUP BY writer;")
		if want := fmt.Sprintf("ok\n%d\n%d\n%[2]d", 2*rows, rows); got != want {
			t.Errorf("the integrity check, the counter and the rows of each writer are:\n%s\nwant:\n%s", got, want)
		}
	}
	turns := run(t, mounts[0].Dir, "sqlite3", "db", "SELECT count(*) FROM rows a JOIN rows b ON b.seq = a.seq + 1 WHERE a.writer != b.writer;")
	t.Logf("%d transactions; the mounts took turns %s times", 2*rows, turns)
	mounts[0].finish()
}
