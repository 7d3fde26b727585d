package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/foci-store/foci/test/process"
)

// The sizes of the workloads at -scale 1.
const (
	smallFiles   = 3000
	perDirectory = 100
	threads      = 16
	syncedFiles  = 1000
	transactions = 400
	sharedFiles  = 1000 // for each mount
	largeMiB     = 1024
	listedFiles  = 100_000
	knownFiles   = 1_000_000
)

// workload is a row of the table.
type workload struct {
	name, title   string
	run           func(*server) (float64, error)
	onObjects     func(*server) (float64, error) // the same work with foci put or foci get
	lowerIsBetter bool
	onlyFoci      bool
	// bulk makes Foci use --write-back from this row on, because the row needs very many files and does not time a close.
	bulk bool
	// target is the required speedup over the column that the field "against" names. If that field is empty, target is
	// a limit on the measured value itself.
	target  float64
	against string
	subject string // subject names the column that must meet the target. The default is "foci".
}

var workloads = []workload{
	{name: "create", title: "create 1 KiB files, per s", run: createFiles, target: 2, against: "moosefs-fsync"},
	{name: "parallel", title: "16 threads create 1 KiB files, per s", run: createInParallel, target: 2, against: "moosefs-fsync"},
	{name: "fsync", title: "create and fsync, per s", run: createSynced, target: 2.5, against: "moosefs-fsync"},
	{name: "stat", title: "stat after a remount, per s", run: statFiles, target: 2, against: "moosefs"},
	{name: "rename", title: "rename, per s", run: renameFiles, target: 1.5, against: "moosefs", subject: writeBack},
	{name: "clone", title: "`git clone` of Foci, s", run: cloneRepository, lowerIsBetter: true, target: 3, against: "moosefs", subject: writeBack},
	{name: "write", title: "large write and fsync, MB/s", run: writeLarge, onObjects: putLarge, target: 0.8, against: objects.name},
	{name: "read", title: "large read after a remount, MB/s", run: readLarge, onObjects: getLarge, target: 0.8, against: objects.name},
	{name: "sqlite", title: "SQLite transactions per s", run: commitRows, target: 1.5, against: "moosefs-fsync"},
	{name: "shared", title: "two mounts create in one directory, per s", run: createShared, target: 1.5, against: "moosefs", subject: writeBack},
	{name: "list", title: "`ls -l` of 100,000 files, against stat in creation order", run: listLarge, bulk: true, lowerIsBetter: true, target: 2},
	{name: "snapshots", title: "create, write and unlink with 24 snapshots, against none", run: churnWithSnapshots, bulk: true, onlyFoci: true, target: 0.8},
	{name: "pause", title: "pause for a snapshot of one million files, ms", run: pauseForSnapshot, bulk: true, onlyFoci: true, lowerIsBetter: true, target: 1000},
	{name: "memory", title: "peak memory with one million known files, MiB", run: knowFiles, bulk: true, lowerIsBetter: true, target: 512},
}

var kibibyte = randomBytes(1 << 10)

// scaled applies -scale to the size of a workload.
func (s *server) scaled(n int) int { return max(1, int(float64(n)*s.scale)) }

// rate calls do n times and returns the calls per second.
func (s *server) rate(n int, do func(i int) error) (float64, error) {
	began := time.Now()
	for i := range n {
		if err := errors.Join(s.ctx.Err(), do(i)); err != nil {
			return 0, err
		}
	}
	return float64(n) / time.Since(began).Seconds(), nil
}

func writeFile(path string, data []byte, sync bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if len(data) > 0 {
		_, err = f.Write(data)
	}
	if err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// small returns the path of the i-th file in a tree of small files.
func (s *server) small(tree string, i int) string {
	return s.path("mnt/%s/%d/file-%d", tree, i/perDirectory, i)
}

func (s *server) createTree(tree string, n int, sync bool) (float64, error) {
	return s.rate(s.scaled(n), func(i int) error {
		if i%perDirectory == 0 {
			if err := os.MkdirAll(filepath.Dir(s.small(tree, i)), 0o755); err != nil {
				return err
			}
		}
		return writeFile(s.small(tree, i), kibibyte, sync)
	})
}

func (s *server) meterTree(row, tree string, n int, sync bool) (float64, error) {
	return s.metered(row, s.scaled(n), func() error {
		_, err := s.createTree(tree, n, sync)
		return err
	})
}

func createFiles(s *server) (float64, error) {
	return s.meterTree("create", "small", smallFiles, false)
}

// createInParallel gives each thread its own directory, because the kernel serializes the creates in one directory.
func createInParallel(s *server) (float64, error) {
	each, errs := s.scaled(smallFiles/threads), make([]error, threads)
	return s.metered("parallel", threads*each, func() error {
		var all sync.WaitGroup
		for i := range threads {
			all.Go(func() { _, errs[i] = s.createTree(fmt.Sprint("thread-", i), smallFiles/threads, false) })
		}
		all.Wait()
		return errors.Join(errs...)
	})
}

func createSynced(s *server) (float64, error) {
	return s.meterTree("fsync", "synced", syncedFiles, true)
}

// statFiles looks up each file by name, without listing its directory first.
func statFiles(s *server) (float64, error) {
	if _, err := s.once("create", createFiles); err != nil {
		return 0, err
	}
	if err := s.remount(); err != nil {
		return 0, err
	}
	return s.rate(s.scaled(smallFiles), func(i int) error {
		info, err := os.Lstat(s.small("small", i))
		if err == nil && info.Size() != int64(len(kibibyte)) {
			err = fmt.Errorf("%s has %d bytes", s.small("small", i), info.Size())
		}
		return err
	})
}

// renameFiles renames each file within its directory. It avoids os.Rename, which adds a stat call.
func renameFiles(s *server) (float64, error) {
	if _, err := s.once("stat", statFiles); err != nil {
		return 0, err
	}
	return s.rate(s.scaled(smallFiles), func(i int) error {
		for {
			if err := syscall.Rename(s.small("small", i), s.small("small", i)+".new"); !errors.Is(err, syscall.EINTR) {
				return err
			}
		}
	})
}

// cloneRepository clones a packed copy of this repository, so that the result does not depend on
// the number of loose objects in the checkout.
func cloneRepository(s *server) (float64, error) {
	packed := filepath.Join(s.dir, "foci.git")
	if _, err := os.Stat(packed); err != nil {
		top, err := output(s.command("git", "rev-parse", "--show-toplevel"))
		if err != nil {
			return 0, err
		}
		if _, err := output(s.command("git", "clone", "-q", "--bare", "--no-local", "--single-branch", top, packed)); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	_, err := output(s.command("git", "clone", "-q", packed, s.path("mnt/clone")))
	return time.Since(began).Seconds(), err
}

// commitRows inserts one row per transaction, with SQLite's default rollback journal.
func commitRows(s *server) (float64, error) {
	n := s.scaled(transactions)
	cmd := s.command("sqlite3", "-bail", s.path("mnt/bench.db"))
	cmd.Stdin = strings.NewReader("PRAGMA synchronous = FULL; CREATE TABLE t (id INTEGER PRIMARY KEY, body BLOB);\n" +
		strings.Repeat("INSERT INTO t (body) VALUES (randomblob(100));\n", n) + "SELECT count(*) FROM t;\n")
	return s.metered("sqlite", n, func() error {
		out, err := output(cmd)
		if err == nil && out != fmt.Sprint(n) {
			err = fmt.Errorf("the table has %s rows, want %d", out, n)
		}
		return err
	})
}

// createShared returns the combined rate of two mounts that create files in the same directory.
func createShared(s *server) (float64, error) {
	if err := os.Mkdir(s.path("mnt/shared"), 0o755); err != nil {
		return 0, err
	}
	second, err := s.mount("second")
	if err != nil {
		return 0, err
	}
	n, errs := s.scaled(sharedFiles), make(chan error)
	rate, err := s.metered("shared", 2*n, func() error {
		for _, mount := range []string{"mnt", "second"} {
			go func() {
				_, err := s.rate(n, func(i int) error { return writeFile(s.path("%s/shared/%[1]s-%d", mount, i), kibibyte, false) })
				errs <- err
			}()
		}
		return errors.Join(<-errs, <-errs)
	}, second.PID())
	if err := errors.Join(err, second.Unmount(patience), s.remount()); err != nil {
		return 0, err
	}
	return rate, statAll(s.path("mnt/shared"), 2*n)
}

// listLarge fills one directory with files of 1.5 KB. It returns the time of ls -l divided by the time of a stat of
// each file in the order of creation. Both start after a remount.
func listLarge(s *server) (float64, error) {
	n, content := s.scaled(listedFiles), randomBytes(1500)
	if err := os.Mkdir(s.path("mnt/listed"), 0o755); err != nil {
		return 0, err
	}
	_, err := s.rate(n, func(i int) error { return writeFile(s.path("mnt/listed/%d", i), content, false) })
	if err := errors.Join(err, s.remount()); err != nil {
		return 0, err
	}
	inOrder, err := s.rate(n, func(i int) error {
		_, err := os.Lstat(s.path("mnt/listed/%d", i))
		return err
	})
	if err := errors.Join(err, s.remount()); err != nil {
		return 0, err
	}
	began := time.Now()
	_, err = output(s.command("ls", "-l", s.path("mnt/listed")))
	took, reference := time.Since(began).Seconds(), float64(n)/inOrder
	fmt.Fprintf(os.Stderr, "%s: ls -l took %.1f s, and stat %.1f s\n", s.title, took, reference)
	return took / reference, err
}

// knowFiles creates empty files in one directory, remounts, and then lists and stats them all. It
// returns the higher of the two mounts' peak resident memory. Empty files leave the block cache empty.
func knowFiles(s *server) (float64, error) {
	n, peak := s.scaled(knownFiles), 0.0
	create := func() error {
		if err := os.Mkdir(s.path("mnt/known"), 0o755); err != nil {
			return err
		}
		_, err := s.rate(n, func(i int) error { return writeFile(s.path("mnt/known/file-%d", i), nil, false) })
		return err
	}
	list := func() error { return statAll(s.path("mnt/known"), n) }
	for i, phase := range []func() error{create, list} {
		if err := s.remount(); err != nil {
			return 0, err
		}
		began := time.Now()
		if err := phase(); err != nil {
			return 0, err
		}
		memory, err := process.MemoryOf(s.mounted.PID())
		if err != nil {
			return 0, err
		}
		fmt.Fprintf(os.Stderr, "%s: %s %d files took %.0f s; the mount has %d MiB resident, and had at most %d MiB\n",
			s.title, [2]string{"creating", "listing"}[i], n, time.Since(began).Seconds(), memory.Resident>>20, memory.Peak>>20)
		peak = max(peak, float64(memory.Peak)/(1<<20))
	}
	return peak, nil
}

// statAll stats every entry of a directory, and returns an error unless there are want entries.
func statAll(dir string, want int) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	for found := 0; ; {
		infos, err := d.Readdir(1000)
		switch found += len(infos); {
		case errors.Is(err, io.EOF) && found == want:
			return nil
		case errors.Is(err, io.EOF):
			return fmt.Errorf("%s has %d entries, want %d", dir, found, want)
		case err != nil:
			return err
		}
	}
}
