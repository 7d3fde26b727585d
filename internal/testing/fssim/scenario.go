package fssim

import (
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// scenario holds the settings of a run. Each seed switches off a random part of the operations and
// faults, because some bugs show only when one kind of operation dominates.
type scenario struct {
	super  fsformat.Superblock
	config mount.Config

	writers, readers int // These are the numbers of writable and read-only hosts.
	workersPerHost   int
	operations       []operation // An operation with weight n is listed n times.
	budget           int         // budget is the number of operations in the first two phases.
	names            []string
	maxFileSize      int64
	think            time.Duration // think is the longest usual pause between two operations of a worker.
	takesBackup      bool
	reclaimsAll      bool
	snapshotsLeft    int // snapshotsLeft is the number of snapshots that workers will still try to take.

	faulty         bool
	faults         []fault
	faultsLeft     int
	recoveryFaults int     // recoveryFaults is the number of further faults that hit a recovery or a change of the catalog.
	faultRate      float64 // faultRate is the chance of a fault before each request.
	ambushPrefix   string
	lossRate       float64 // lossRate is the share of requests with an unknown outcome.
	slowRate       float64 // slowRate is the share of messages that take up to one TTL.
	confirmRate    float64 // confirmRate is the share of CAS requests after which the object's version changes again.
	interruptRate  float64
	maxSkew        time.Duration
}

// pick returns a random element.
func pick[T any](s *sim, from []T) T { return from[s.Rand.IntN(len(from))] }

// oneOf returns a random argument.
func oneOf[T any](s *sim, from ...T) T { return pick(s, from) }

func (s *sim) chooseSettings() {
	const ms, ttl = time.Millisecond, 2 * time.Second
	s.super = fsformat.Superblock{Created: wallEpoch, TTL: ttl, Grace: oneOf(s, 20*ms, 300*ms, ttl, time.Hour)}
	s.super.ID[0] = byte(s.Rand.Uint32())
	s.super.Format2 = s.Chance(0.7) // A file system of format 1 is upgraded for its first snapshot.
	s.super.Geometry = fsformat.Geometry{
		StripeSize: oneOf[uint32](s, 8, 16, 32), InlineSize: oneOf[uint32](s, 0, 4, 8), DirectStripes: oneOf[uint32](s, 1, 2),
		MapStripes: oneOf[uint32](s, 1, 2, 3), PageInodes: oneOf[uint32](s, 1, 2, 4, 64), PageEntries: oneOf[uint32](s, 2, 3, 5, 100),
		MaxExtents: oneOf[uint32](s, 1, 2, 3, 100),
	}
	s.config = mount.Config{
		Super: s.super, AttrTimeout: oneOf(s, 0, 30*ms, ttl/2, 2*ttl), FlushInterval: oneOf(s, 3*ms, 20*ms, 100*ms),
		CheckpointInterval: oneOf(s, 10*ms, 100*ms, ttl), MinHold: oneOf(s, ms, 10*ms), IdleRelease: oneOf(s, 20*ms, 200*ms, ttl),
		JanitorInterval: oneOf(s, ttl/4, ttl, 10*ttl), MaxDirty: oneOf[int64](s, 64, 2<<10, 1<<20), CacheBytes: oneOf[int64](s, 1, 3<<10, 1<<20),
	}
}

func (s *sim) chooseWorkload() {
	s.writers, s.workersPerHost, s.budget = oneOf(s, 2, 2, 3), oneOf(s, 1, 2, 3), 60+s.Rand.IntN(120)
	if s.Chance(0.3) {
		s.readers = 1
	}
	s.names = []string{"a", "b", "c", "\xff\xfe", "e", "f", "g", "h"}[:oneOf(s, 2, 3, 4, 8)]
	s.maxFileSize = int64(s.super.StripeSize) * oneOf[int64](s, 1, 3, 8)
	s.think = oneOf(s, time.Millisecond, 10*time.Millisecond, 50*time.Millisecond)
	s.takesBackup, s.reclaimsAll = s.Chance(0.2), s.Chance(0.2)
	s.snapshotsLeft = oneOf(s, 0, 0, 2, 6)
	for _, g := range operationGroups {
		for range max(oneOf(s, 0, 0, 1, 1, 4), g.minWeight) {
			s.operations = append(s.operations, g.operations...)
		}
	}
}

func (s *sim) chooseFaults() {
	s.interruptRate, s.confirmRate = oneOf(s, 0, 0.03, 0.2), oneOf(s, 0, 0.02, 0.2)
	s.maxSkew = oneOf(s, 0, 0, 5*time.Millisecond, time.Second, 2*time.Hour)
	if s.faulty = s.Chance(0.9); !s.faulty {
		return
	}
	for range 3 {
		s.faults = append(s.faults, pick(s, allFaults))
	}
	s.faultsLeft, s.faultRate = 1+s.Rand.IntN(6), oneOf(s, 0.001, 0.003, 0.01)
	s.recoveryFaults = oneOf(s, 0, 1, 3)
	s.ambushPrefix = oneOf(s, fsformat.PagePrefix, fsformat.BlockPrefix, fsformat.SessionPrefix, fsformat.JournalPrefix, fsformat.RecallPrefix, fsformat.TrashPrefix, fsformat.CatalogKey)
	s.lossRate, s.slowRate = oneOf(s, 0, 0, 0.01, 0.08), oneOf(s, 0, 0, 0.005, 0.03)
}
