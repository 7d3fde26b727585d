package store

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// The crash test runs random workloads on files in memory, clones them at
// random moments to what a crash would leave, opens the clone and compares.
//
//	FOCI_CRASH_POINTS=100000   how many moments
//	FOCI_CRASH_SEED=123        one workload alone, to replay a failure
const (
	defaultCrashPoints = 40
	pointsPerWorkload  = 10
	groupsPerWorkload  = 24
)

func TestCrashPoints(t *testing.T) {
	testmain.Slow(t)
	if text := os.Getenv("FOCI_CRASH_SEED"); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		crashWorkload(t, seed)
		return
	}
	points := testmain.Size(defaultCrashPoints, 5*defaultCrashPoints)
	if text := os.Getenv("FOCI_CRASH_POINTS"); text != "" {
		var err error
		if points, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
	}
	// Most of a check is the opening of indexes: garbage, and waits for goroutines.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	var seed, done atomic.Uint64
	top := t
	began := time.Now()
	t.Run("workloads", func(t *testing.T) {
		for range runtime.GOMAXPROCS(0) + 1 {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				for done.Load() < uint64(points) && !top.Failed() {
					done.Add(uint64(crashWorkload(t, seed.Add(1))))
				}
			})
		}
	})
	t.Logf("%d crash points, %.0f each second; compaction removed %d segments and dropped %d records",
		done.Load(), float64(done.Load())/time.Since(began).Seconds(), crashRemoved.Load(), crashDropped.Load())
	if crashRemoved.Load() == 0 || crashDropped.Load() == 0 {
		t.Error("there was nothing to compact")
	}
}

// crashPoint is a moment: what the crash left, and what had been promised.
type crashPoint struct {
	fs      *vfs.Crashable
	ssd     *vfs.Crashable
	root    string // root is the place of the index on ssd, or empty.
	promise *crashHistory
	how     vfs.Crash
	lose    bool // the index
	again   bool // crash once more, during recovery
	damage  int  // to the end of the log, after a kill
	at      uint64
	scrub   bool // read everything once more
}

func (p *crashPoint) String() string {
	return fmt.Sprintf("kept %d %%, torn at %d, index lost %v, crashed again %v", p.how.Keep, p.how.Unit, p.lose, p.again)
}

// crashWorkload runs one workload and checks its crash points; it reports how
// many there were.
func crashWorkload(t *testing.T, seed uint64) int {
	points := recordCrashes(t, seed)
	for i, p := range points {
		if err := p.check(t); err != nil {
			t.Errorf("crash point %d (%v): %v\nreplay with:\n\tFOCI_CRASH_SEED=%d go test -run 'TestCrashPoints$' ./internal/storage/store",
				i, p, err, seed)
			break
		}
	}
	return len(points)
}

// check opens what the crash left and compares it with what was promised.
func (p *crashPoint) check(t *testing.T) error {
	if err := p.damaged(); err != nil {
		return err
	}
	if p.lose {
		p.ssd = vfs.NewCrashable()
		if err := p.fs.RemoveAll("/backend/index"); err != nil {
			return err
		}
	}
	if p.again {
		o := testOptions(p.fs)
		o.Index = IndexPlace{Root: p.root, FS: p.ssd}
		b, err := Open(o)
		if err != nil {
			return fmt.Errorf("open before the second crash: %w", err)
		}
		fs, ssd := p.fs.Clone(p.how), p.ssd.Clone(p.how)
		if err := b.Close(); err != nil {
			return err
		}
		p.fs, p.ssd = fs, ssd
	}
	o := swift(p.fs)
	o.scrubDelay, o.Index = time.Nanosecond, IndexPlace{Root: p.root, FS: p.ssd}
	b, err := Open(o)
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	if b.reader.NotReady() != nil {
		return fmt.Errorf("a crash was taken for damage: %w", b.reader.NotReady())
	}
	if err := p.promise.kept(b); err != nil {
		return err
	}
	if p.how.Source%8 == 0 { // waiting for the scan takes longer than all the rest
		if err := sumsKept(b); err != nil {
			return err
		}
	}
	if p.scrub {
		st := scrubbed(t, b)
		wantSound(t, &st)
	}
	replayed, err := b.reader.Index().Dump()
	if err != nil {
		return err
	}
	if err := b.Close(); err != nil {
		return err
	}
	return p.rebuilt(replayed)
}

// rebuilt deletes the index and expects the same one again.
func (p *crashPoint) rebuilt(replayed []byte) error {
	if err := p.fs.RemoveAll("/backend/index"); err != nil {
		return err
	}
	b, err := Open(testOptions(p.fs))
	if err != nil {
		return fmt.Errorf("open without an index: %w", err)
	}
	if b.reader.NotReady() != nil {
		return fmt.Errorf("open without an index: %w", b.reader.NotReady())
	}
	fresh, err := b.reader.Index().Dump()
	if err != nil {
		return err
	}
	if !bytes.Equal(replayed, fresh) {
		return fmt.Errorf("the rebuilt index differs: %s", lineDiff(replayed, fresh))
	}
	return b.Close()
}

// lineDiff is the rows that only one of two indexes has.
func lineDiff(replayed, rebuilt []byte) string {
	only := map[string]string{}
	for row := range strings.Lines(string(replayed)) {
		only[row] = "replayed"
	}
	for row := range strings.Lines(string(rebuilt)) {
		if only[row] == "" {
			only[row] = "rebuilt"
		} else {
			delete(only, row)
		}
	}
	var b strings.Builder
	for _, row := range slices.Sorted(maps.Keys(only)) {
		fmt.Fprintf(&b, "\nonly %s: %s", only[row], strings.TrimSpace(row))
	}
	return b.String()
}
