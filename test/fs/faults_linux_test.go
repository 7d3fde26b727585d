package fs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// longestDelay is how long a fault may hold up another mount. The lease has its default of 10 s. Only FOCI_FS=full
// checks the delay, because only that run has the machine to itself.
const longestDelay = 15 * time.Second

// TestKillMount kills a mount under load. The other mount must continue, and must find a prefix
// of the dead mount's changes that includes everything that was fsynced.
func TestKillMount(t *testing.T) {
	repeatFault(t, sized(1, 2), func(r *round) {
		r.a.Kill()
		r.takeOver(time.Now())
		if r.onA.stop() == nil {
			r.t.Fatal("the writer on the killed mount did not fail")
		}
		r.keptPrefix()
		r.a.start(r.a.Dir)
	})
}

// TestStopMount stops a mount until the other mount has taken its leases and its lock. When the
// stopped mount resumes, it must not overwrite anything, must not report a successful fsync for
// changes that it lost, and must accept new writes without a restart.
func TestStopMount(t *testing.T) {
	repeatFault(t, sized(1, 2), func(r *round) {
		must(r.t, r.a.Signal(syscall.SIGSTOP))
		r.takeOver(time.Now())
		kept := r.keptPrefix()
		must(r.t, r.a.Signal(syscall.SIGCONT))
		if r.onA.stop() == nil {
			r.expectAll(r.onA, r.b)
			return
		}
		// The writer may have failed without an fsync, so the loss may still be unreported.
		if err := syncPath(r.a.Dir); !errors.Is(err, syscall.EIO) {
			must(r.t, err)
		}
		must(r.t, syncPath(r.a.Dir))
		_, started := r.onA.progress()
		must(r.t, r.onA.matchResumed(r.record(r.onA, r.b), kept, started))
	})
}

// TestKillNode kills a storage node under load and starts it again. Neither mount may see an error.
func TestKillNode(t *testing.T) {
	first := rand.IntN(3)
	repeatFault(t, 1, func(r *round) {
		t.Logf("round %d kills node %d", r.number, (first+r.number)%3)
		node := r.a.c.Nodes[(first+r.number)%3]
		began := time.Now()
		node.Kill()
		r.onA.advance(16) // includes an fsync that started after the fault
		r.onB.advance(16)
		r.continued(began)
		r.a.c.check()
		must(r.t, node.Start(binary, patience))
		r.onA.advance(16)
		must(r.t, r.onA.stop())
		r.expectAll(r.onA, r.b)
	})
}

// series is a sequence of rounds on one file system with two mounts. Faults hit mount a.
type series struct {
	t        *testing.T
	a, b     *mount
	listings map[[2]string]listing // the verified files, by directory and writer
	delays   []time.Duration
	lost     int // number of rounds in which mount a lost unsynced changes
}

// round is one fault, while a writer on each mount works in the same new directory.
type round struct {
	*series
	number   int
	dir      string
	onA, onB *writer
}

// repeatFault runs one round, or 50 in the full test. A round mostly waits for a lease to expire,
// so the rounds are divided among several clusters. No other test runs meanwhile, because the rounds have time limits.
func repeatFault(t *testing.T, clusters int, fault func(*round)) {
	for i := range clusters {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t)
			// With --write-back, mount a has changes to lose most of the time.
			s := &series{t: t, a: c.mount(fmt.Sprint("--write-back=", i == 0)), b: c.mount(), listings: map[[2]string]listing{}}
			for number := range (faultRounds(t) + clusters - 1) / clusters {
				s.play(number, fault)
			}
			s.verifyAgain()
			slices.Sort(s.delays)
			t.Logf("%d rounds, of which %d lost unsynced changes; the median delay was %v and the longest %v",
				len(s.delays), s.lost, s.delays[len(s.delays)/2], slices.Max(s.delays))
		})
	}
}

func (s *series) play(number int, fault func(*round)) {
	r := &round{series: s, number: number, dir: fmt.Sprint("round-", number)}
	for _, dir := range scriptDirs {
		must(s.t, os.MkdirAll(s.a.path(r.dir, dir), 0o755))
	}
	seed := rand.Uint64()
	s.t.Logf("round %d has seed %d", number, seed)
	r.onA = startWriter(s.t, "a", s.a.path(r.dir), seed, stepPause)
	r.onB = startWriter(s.t, "b", s.b.path(r.dir), seed, stepPause)
	r.onB.advance(1)
	r.onA.advance(8 + int(seed%64))
	fault(r)
	must(s.t, r.onB.stop())
	r.expectAll(r.onB, s.a)
	r.writeAgain()
	s.a.c.check()
}

// writeAgain checks that mount a can write in each directory after the fault, and that mount b sees the files.
func (r *round) writeAgain() {
	r.t.Helper()
	for _, dir := range scriptDirs {
		must(r.t, writeSynced(r.a.path(r.dir, dir, "resumed"), []byte(dir)))
		if got, err := os.ReadFile(r.b.path(r.dir, dir, "resumed")); err != nil || string(got) != dir {
			r.t.Errorf("after the fault, mount a wrote %q, and mount b read %q: %v", dir, got, err)
		}
	}
}

// takeOver waits until mount b holds the lock of the writer on mount a and has fsynced a change
// in each directory. The writer on mount b must survive too, and is then stopped.
func (r *round) takeOver(faultTime time.Time) {
	r.t.Helper()
	must(r.t, testwait.Return(r.t, patience, "the other mount continues", func() error {
		lock, err := lockFile(r.b.path(r.dir, "a.lock"))
		if err != nil {
			return err
		}
		for _, dir := range scriptDirs {
			err = errors.Join(err, writeSynced(r.b.path(r.dir, dir, "continued"), []byte(dir)))
		}
		return errors.Join(err, lock.Close())
	}))
	r.continued(faultTime)
	r.onB.advance(8)
	must(r.t, r.onB.stop())
}

func (r *round) continued(faultTime time.Time) {
	r.t.Helper()
	delay := time.Since(faultTime).Round(time.Millisecond)
	r.delays = append(r.delays, delay)
	if isFull() && delay > longestDelay {
		r.t.Errorf("round %d: work continued after %v, want at most %v", r.number, delay, longestDelay)
	}
}

// record reads a writer's files through a mount, and keeps the listing for verifyAgain.
func (r *round) record(w *writer, m *mount) listing {
	r.t.Helper()
	got, err := readListing(m.path(r.dir), w.writer)
	must(r.t, err)
	r.listings[[2]string{r.dir, w.writer}] = got
	return got
}

// keptPrefix verifies the files of the writer on mount a, and returns how many steps survived.
func (r *round) keptPrefix() int {
	r.t.Helper()
	synced, started := r.onA.progress()
	kept, err := r.onA.match(r.record(r.onA, r.b), synced, started)
	if must(r.t, err); kept < started-1 {
		r.lost++
	}
	return kept
}

// expectAll verifies that a mount shows every step of a writer that has exited successfully.
func (r *round) expectAll(w *writer, m *mount) {
	r.t.Helper()
	synced, _ := w.progress()
	_, err := w.match(r.record(w, m), synced, synced)
	must(r.t, err)
}

// verifyAgain reads the files of all rounds through a new mount while one node is down.
func (s *series) verifyAgain() {
	must(s.t, s.a.Stop(patience))
	s.b.c.Nodes[2].Kill()
	s.b.remount()
	for key, want := range s.listings {
		got, err := readListing(s.b.path(key[0]), key[1])
		if must(s.t, err); !maps.Equal(got, want) {
			s.t.Errorf("the files of writer %s in %s have changed\nfound: %v\nwant:  %v", key[1], key[0], got, want)
		}
	}
	s.b.finish()
}

// faultRounds returns how often each fault is repeated. FOCI_FS_ROUNDS overrides the default.
func faultRounds(t *testing.T) int {
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("FOCI_FS_ROUNDS"), sized("1", "50")))
	if err != nil || rounds < 1 {
		t.Fatal("FOCI_FS_ROUNDS must be a positive number")
	}
	return rounds
}
