package powercut

import (
	"encoding/gob"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"
)

// cutsPerRecording is a trade-off: a larger value saves recording time, and a smaller value tests more workloads.
const cutsPerRecording = 25

func TestPowerCuts(t *testing.T) {
	if skipReason != "" {
		t.Skip(skipReason)
	}
	if path := os.Getenv("FOCI_POWER_REPLAY"); path != "" {
		replaySaved(t, path)
		return
	}
	cuts, err := strconv.Atoi(os.Getenv("FOCI_POWER_CUTS"))
	if err != nil || cuts < 1 {
		t.Fatalf("FOCI_POWER_CUTS=%s: want the number of cuts for each scenario and file system", os.Getenv("FOCI_POWER_CUTS"))
	}
	seed := rand.Uint64N(1e9)
	if text := os.Getenv("FOCI_POWER_SEED"); text != "" {
		seed, err = strconv.ParseUint(text, 10, 64)
		must(t, err)
	}
	t.Logf("repeat these workloads with FOCI_POWER_SEED=%d", seed)
	for _, sc := range scenarios {
		for _, fileSystem := range slices.Sorted(maps.Keys(fileSystems)) {
			t.Run(sc.name+"-"+fileSystem, func(t *testing.T) {
				t.Parallel()
				requireDisks(t, fileSystem)
				r := &run{scenario: sc, fileSystem: fileSystem, seed: seed}
				began := time.Now()
				for round := 0; round*cutsPerRecording < cuts && !t.Failed(); round++ {
					t.Run(fmt.Sprint("round", round), func(t *testing.T) { r.round(t, round, min(cutsPerRecording, cuts-round*cutsPerRecording)) })
				}
				t.Logf("%s on %s: %d cuts passed in %v, and dropped %d sectors", sc.name, fileSystem, r.passed, time.Since(began).Round(time.Second), r.dropped)
			})
		}
	}
}

// requireDisks skips the test if the machine cannot create disks with the file system.
func requireDisks(t *testing.T, fileSystem string) {
	_, errLoop := os.Stat("/dev/loop-control")
	_, errProgram := exec.LookPath("mkfs." + fileSystem)
	if err := errors.Join(errLoop, errProgram); err != nil {
		t.Skipf("this test needs loop devices and mkfs.%s: %v", fileSystem, err)
	}
}

// run is the test of one scenario on one file system.
type run struct {
	scenario
	fileSystem      string
	seed            uint64
	passed, dropped int
}

// random returns a generator that depends only on the seed and the test's name, so that -run does not change the choices.
func (r *run) random(t *testing.T) *rand.Rand {
	return rand.New(rand.NewPCG(r.seed, uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
}

func (r *run) newSite(t *testing.T) (*site, state) {
	if r.isServer {
		return newServerSite(t, r.fileSystem)
	}
	kinds := []string{systemDisk, dataDisk}
	if r.hasIndexDisks {
		kinds = append(kinds, indexDisk)
	}
	return newSite(t, r.fileSystem, kinds)
}

// round makes one recording, and checks cuts of that recording.
func (r *run) round(t *testing.T, round, cuts int) {
	s, blank := r.newSite(t)
	var rec *recording
	t.Run("record", func(t *testing.T) {
		c := powerOn(t, s, blank)
		r.record(c, r.random(t))
		rec = c.end()
	})
	if rec == nil || t.Failed() {
		return
	}
	for i := range cuts {
		t.Run(fmt.Sprint("cut", i), func(t *testing.T) { r.checkCut(t, s, rec) })
	}
	if r.hasControl && round == 0 {
		t.Run("control", func(t *testing.T) { control(t, s, rec) })
	}
}

func (r *run) checkCut(t *testing.T, s *site, rec *recording) {
	rng := r.random(t)
	c, from, dropped := rec.choose(t, rng)
	isLate := rng.IntN(2) == 0 && !r.isServer
	defer func() {
		if t.Failed() {
			t.Logf("%v, of the events %d to %d", c, rec.first, len(rec.events))
			save(t, savedCut{s, from, isLate})
		}
	}()
	if r.cutsRecovery {
		if !t.Run("first", func(t *testing.T) { rec = recordRecovery(t, s, from) }) {
			return
		}
		c, from, dropped = rec.choose(t, rng)
	}
	powerOn(t, s, from).check(rng, isLate)
	r.passed++
	r.dropped += dropped
}

// control shows that the check notices a loss. The disks ignore the flushes in the second half of the activity, and keep
// none of the later writes. The file systems are then intact, so only the comparison with the model can fail.
func control(t *testing.T, s *site, rec *recording) {
	from, dropped := rec.replay(cut{position: len(rec.events), ignored: (len(rec.events) - rec.first) / 2, unit: pageSize})
	wrong := powerOn(t, s, from).recoverItems()
	if len(wrong) == 0 {
		t.Fatalf("the disks ignored flushes and dropped %d sectors, but the check found no loss", dropped)
	}
	t.Logf("as expected, disks that ignore flushes made %d comparisons fail, such as %s", len(wrong), wrong[0])
}

// savedCut holds everything that the check of a cut needs.
type savedCut struct {
	Site   *site
	State  state
	IsLate bool
}

func save(t *testing.T, cut savedCut) {
	f, err := os.CreateTemp("", "foci-power-cut-")
	must(t, err)
	must(t, errors.Join(gob.NewEncoder(f).Encode(cut), f.Close()))
	t.Logf("check these disks again with FOCI_POWER_REPLAY=%s", f.Name())
}

func replaySaved(t *testing.T, path string) {
	f, err := os.Open(path)
	must(t, err)
	defer f.Close()
	var cut savedCut
	must(t, gob.NewDecoder(f).Decode(&cut))
	// The disks store the paths of their mount points, so the directory must have its original path. The mount hides the
	// directory's content from other processes.
	must(t, os.MkdirAll(cut.Site.Dir, 0o700))
	must(t, execute("mount", "-n", "-t", "tmpfs", "tmpfs", cut.Site.Dir))
	powerOn(t, cut.Site, cut.State).check(rand.New(rand.NewPCG(0, 0)), cut.IsLate)
}
