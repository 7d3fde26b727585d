package fssim

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

const (
	// calmOperations is the number of operations that start after the faults have stopped.
	calmOperations = 10
	// stormTTLs limits the time in which faults happen, in TTLs.
	stormTTLs = 12
	// stuckTTLs is the time without faults, in TTLs, after which a waiting call counts as stuck.
	stuckTTLs = 12
	// silenceTTLs is how long a snapshot waits for a silent mount, in TTLs. It must be well below stuckTTLs.
	silenceTTLs = 5
	// maxEvents limits the events of a run, so that a run ends even if the machines loop forever.
	maxEvents = 2_000_000
)

// sim is the state of one run.
type sim struct {
	*engine.World
	scenario
	log    io.Writer
	err    error // err is the first violation.
	counts Counts

	store     *store
	history   *history
	hosts     []*host
	processes []*process
	backup    *backup
	snapshots []*snapshot
	sent      uint64 // sent counts requests.
	owners    uint64 // owners counts lock owners.
	crossed   bool   // crossed reports that crossMoves has been started.
	watched   bool   // watched reports that renameWatched has run.
	neighbors bool   // neighbors reports that writeNeighbors has run.

	stormy        bool          // stormy reports that new faults can still be injected.
	faultsUntil   time.Duration // faultsUntil is the time from which no known fault delays a call.
	noQuorumUntil time.Duration
	full          shortage
	restarting    int  // restarting counts the crashed hosts that will mount again.
	lateWrites    int  // lateWrites counts the writes that may still land.
	graceWaived   bool // graceWaived reports that the trash may have been emptied early.
	// strays holds the blocks and pages that were stored after their session was recovered, with the host
	// that wrote each. The host is nil for a block that landed after its writer had given up.
	strays map[string]*host
	// carried holds the content that committed slots have given to each block.
	carried map[fsformat.BlockID]string
}

// Run simulates one seed, and returns the first violation that it finds. If trace is not nil, it
// receives a line for each event.
func Run(seed uint64, trace io.Writer) (Counts, error) {
	return simulate(seed, trace, (*sim).runPhases)
}

// simulate runs body with the scenario of a seed.
func simulate(seed uint64, trace io.Writer, body func(*sim)) (counts Counts, err error) {
	s := &sim{World: engine.New(seed, 0), log: trace}
	defer func() {
		s.recovered(recover())
		s.stopAll()
		counts, err = s.counts, s.err
	}()
	s.chooseSettings()
	s.chooseWorkload()
	s.chooseFaults()
	s.trace("%+v", s.scenario)
	body(s)
	return s.counts, s.err
}

// runPhases runs the phases that the package comment lists.
func (s *sim) runPhases() {
	s.format()
	s.storm()
	s.unmountAll()
	if s.Chance(0.2) {
		s.checkTakeover()
	}
	if s.Chance(0.2) {
		s.runAlone(true, (*worker).audit)
	}
	s.runAlone(false, func(w *worker) {
		w.audit()
		w.removeAll(fsformat.Root)
		w.reclaim(true)
		w.checkInodes()
		w.checkSnapshots()
	})
	s.checkEmpty()
	if s.backup != nil {
		s.checkBackup()
	}
	if s.Chance(0.2) {
		s.checkDisturbance()
	}
}

// format replaces the store by an empty file system.
func (s *sim) format() {
	s.config.Super = s.super
	s.config.SilenceLimit = silenceTTLs * s.super.TTL
	s.reset(mount.Format(s.super, 0o755, 0, 0), fsmodel.New(0o755, 0, 0, fsmodel.Time(s.super.Created)))
}

// reset starts with a new store that holds the objects, and a model in the matching state.
func (s *sim) reset(objects []mount.Object, model *fsmodel.FS) {
	s.history = &history{sim: s, states: []state{{at: s.Now, fs: model}}, sessions: map[fsformat.SessionID]*session{}}
	s.store = &store{objects: map[string]*object{}, changed: s.history.stored, wall: func() int64 { return wallEpoch + int64(s.Now) }}
	s.strays = map[string]*host{}
	s.carried = map[fsformat.BlockID]string{}
	for _, o := range objects {
		s.store.write(o.Key, o.Data, true)
	}
}

// storm runs the random workload, first with faults and then without.
func (s *sim) storm() {
	s.stormy = true
	s.After(stormTTLs*s.super.TTL, func() { s.stormy = false })
	for i := range s.writers + s.readers {
		s.startWorkers(s.newHost(i >= s.writers))
	}
	if s.takesBackup {
		s.hosts[0].spawn((*worker).takeBackup)
	}
	s.wait(func(p *process) {
		p.until(func() bool {
			busy := slices.ContainsFunc(s.processes, func(o *process) bool { return o != p && !o.ended })
			return !busy && s.restarting == 0 && s.lateWrites == 0 && !slices.ContainsFunc(s.hosts, func(h *host) bool { return h.paused })
		})
	})
}

// unmountAll ends each mount, either cleanly or by a crash.
func (s *sim) unmountAll() {
	for _, h := range s.hosts {
		if !h.stopped && s.Chance(0.7) {
			s.runOn(h, (*worker).shutdown)
		}
		h.stop()
		s.faulty = true
	}
	// Let the requests that are still on their way arrive.
	s.wait(func(p *process) { p.sleep(s.super.TTL) })
}

// runAlone mounts the file system on a new host, runs body there, and unmounts.
func (s *sim) runAlone(readOnly bool, body func(*worker)) {
	h := s.newHost(readOnly)
	s.runOn(h, func(w *worker) { body(w); w.shutdown() })
	h.stop()
}

// runOn runs a patient worker to its end.
func (s *sim) runOn(h *host, body func(*worker)) {
	s.wait(func(p *process) { body(&worker{process: p, host: h, patient: true}) })
}

// wait runs the simulation until a new process has ended. After a violation it unwinds to [Run].
func (s *sim) wait(body func(*process)) {
	p, nextCheck := s.spawn(body), s.Now
	s.World.Run(func() bool {
		if s.Now >= nextCheck || s.Ran > maxEvents {
			nextCheck = s.Now + s.super.TTL
			s.checkProgress()
		}
		return s.err == nil && !p.ended
	})
	if !p.ended {
		s.fail("nothing is left to happen, but a worker still waits")
	}
	if s.err != nil {
		panic(killed{})
	}
}

// checkProgress fails if a call waits for too long after the last fault.
func (s *sim) checkProgress() {
	if s.Ran > maxEvents {
		s.fail("the run has not ended after %d events", maxEvents)
	}
	if s.stormy {
		s.faultsUntil = max(s.faultsUntil, s.Now+s.super.TTL)
	}
	for _, h := range s.hosts {
		for _, c := range h.waiting {
			if s.Now-max(c.begun, s.faultsUntil) > stuckTTLs*s.super.TTL {
				s.fail("%v is stuck", c)
			}
		}
	}
}

func (s *sim) stopAll() {
	for _, h := range s.hosts {
		h.stop()
	}
	for _, p := range s.processes {
		p.kill()
	}
}

func (s *sim) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf("at %v: %s", s.Now, fmt.Sprintf(format, args...))
		s.trace("VIOLATION %v", s.err)
	}
}

func (s *sim) tracing() bool { return s.log != nil }

func (s *sim) trace(format string, args ...any) {
	if s.tracing() {
		fmt.Fprintf(s.log, "%11.6f %s\n", s.Now.Seconds(), fmt.Sprintf(format, args...))
	}
}

// Counts says how often things happened, so that a test can tell that the runs are not trivial.
type Counts struct {
	Calls, Changes, Interrupted, Syncs, Locks, Requests, ListedKeys                              int
	Crashes, Pauses, Suspensions, Partitions, QuorumLosses                                       int
	UnknownApplied, AppliedLate, Confirmations, GuessedSlots, Refused, Stalls, OvertakingUnlinks int
	SessionsLost, Recoveries, LostChanges, LossesReported, ZombieChanges                         int
	SplitPages, MapPages, Defragmented, TrashLists, DeletedBlocks, Takeovers, Backups            int
	CarriedBlocks, CarriedAppends, ReplayedBlocks, UploadedBlocks, Patches, OwnPages             int
	CutBlocks, LocalPages                                                                        int
	Snapshots, SnapshotsRead, SavedPages, HeldLists, Notices, Disturbances                       int
}

// observe counts a change of the store.
func (c *Counts) observe(key string, o *object) {
	switch {
	case key == fsformat.FreezeKey:
		if f, _ := fsformat.DecodeFreeze(o.data); f.IsNotice() {
			c.Notices++
		}
	case strings.HasPrefix(key, fsformat.BlockPrefix) && !o.exists:
		c.DeletedBlocks++
	case strings.HasPrefix(key, fsformat.SavedPrefix) && o.exists:
		c.SavedPages++
	case strings.HasPrefix(key, fsformat.HeldPrefix) && o.exists:
		c.HeldLists++
	case strings.HasPrefix(key, fsformat.TrashPrefix) && o.exists:
		c.TrashLists++
	case strings.HasPrefix(key, fsformat.PagePrefix) && !o.exists:
		if p, _ := fsformat.ParsePageKey(key); p.Kind == fsformat.MapPage {
			c.MapPages++
		} else if p.IsOwnPage() {
			c.OwnPages++
		} else if p.Depth > 0 {
			c.SplitPages++
		}
	}
}
