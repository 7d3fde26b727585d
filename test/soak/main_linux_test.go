package soak

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/test/process"
)

// binaryVariable passes the path of foci to the copy of the test that runs in the mount namespace.
const binaryVariable = "FOCI_TEST_SOAK_BINARY"

var (
	binary     = os.Getenv(binaryVariable)
	skipReason string
)

func TestMain(m *testing.M) {
	switch {
	case binary != "":
		process.DropInheritedMounts()
	case os.Getenv("FOCI_SOAK") == "":
		skipReason = "this test takes minutes: set FOCI_SOAK=ci, or a duration such as FOCI_SOAK=1h"
	default:
		skipReason = process.RerunWithMounts(binaryVariable)
	}
	os.Exit(m.Run())
}

// patience bounds every wait for something that must happen.
const patience = 5 * time.Minute

// The shortened periods. A client whose certificate is not renewed is refused after two lifetimes, so the test survives
// a stall of 4/3 of certificateLifetime. No other period can make the test fail after a stall.
const (
	uploadAge           = time.Minute // uploadAge also sets the age at which tombstones are destroyed.
	tombstoneAge        = uploadAge / 7
	historyAge          = 10 * time.Second
	repairPeriod        = 10 * time.Second
	certificateLifetime = 45 * time.Second
	lockRetention       = 5 * time.Second
)

// isBrief reports whether this is a run of .ci/run, which has a light workload. The nightly runs set FOCI_FULL or a duration.
var isBrief = os.Getenv("FOCI_SOAK") == "ci" && testmain.Size(true, false)

// size returns brief in a run of .ci/run, and full in a nightly run.
func size[T any](brief, full T) T {
	if isBrief {
		return brief
	}
	return full
}

var scrubPeriod = size(45*time.Second, 20*time.Second)

// mode holds the settings that differ between a run in CI and a long run.
type mode struct {
	seed         uint64
	duration     time.Duration // duration is zero if each fault happens once.
	pace         time.Duration // pace is the interval between the operations of a worker.
	calm         time.Duration // calm is the longest time between two faults.
	backupPeriod time.Duration
	diskDelay    time.Duration
	nodeDelay    time.Duration
}

func chooseMode(t *testing.T) mode {
	if skipReason != "" {
		t.Skip(skipReason)
	}
	m := mode{
		seed: 1, pace: size(time.Second, 400*time.Millisecond),
		backupPeriod: 30 * time.Second, diskDelay: 5 * time.Second, nodeDelay: 8 * time.Second,
	}
	if text := os.Getenv("FOCI_SOAK"); text != "ci" {
		duration, err := time.ParseDuration(text)
		if err != nil || duration <= 0 {
			t.Fatalf("FOCI_SOAK=%s: want ci, or a duration such as 1h", text)
		}
		m = mode{
			seed: rand.Uint64N(1e9), duration: duration, pace: time.Second, calm: 30 * time.Second,
			backupPeriod: time.Minute, diskDelay: 6 * time.Second, nodeDelay: 15 * time.Second,
		}
	}
	if text := os.Getenv("FOCI_SOAK_SEED"); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		must(t, err)
		m.seed = seed
	}
	return m
}

// uploadInterval returns the time between two abandoned uploads. No worker has a longer interval.
func (m mode) uploadInterval() time.Duration { return size(m.pace, 2*m.pace) }

// passes returns how often a period must pass during the run. Faults interrupt periodic work, so the result is a
// quarter of the periods that fit into the run.
func (m mode) passes(period time.Duration) int64 { return max(2, int64(m.duration/period/4)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
