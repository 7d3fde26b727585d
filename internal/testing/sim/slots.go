package sim

import (
	"cmp"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// Slots is the first seed of the runs in which the owner of a journal races with clients that seal it.
const Slots = 6 * Swaps

// These mutants break rules of writes under a guessed version.
const (
	GuessByClock      Mutant = "guess-by-clock"      // the owner takes the timestamp from its clock instead of its heartbeat
	GuessBelowNewest  Mutant = "guess-below-newest"  // a replica acknowledges a guess below a newer record
	SealByClock       Mutant = "seal-by-clock"       // the ballot of a seal may be older than the session object
	SealWithoutAnchor Mutant = "seal-without-anchor" // a seal offers no evidence for its ballot
)

// SlotMutants lists the mutants of writes under a guessed version.
var SlotMutants = []Mutant{GuessByClock, GuessBelowNewest, SealByClock, SealWithoutAnchor}

// slots is the workload of a journal. The owner and the sealers compete for the keys in slotKeys. Only the owner writes
// "block" and removes "trimmed".
var (
	slots    = workload{swaps: true, journal: true, keys: []string{"slot1", "block", "trimmed", "slot2", sessionKey}}
	slotKeys = []string{"slot1", "slot2"}
)

const (
	sessionKey = "session"
	raceTime   = 2 * time.Second
)

// runSlots runs one race under faults, and checks that all keys are linearizable and that a seal is possible afterwards.
func (c *cluster) runSlots() error {
	for range 1 + c.Rand.IntN(3) {
		c.After(c.UpTo(300*time.Millisecond), c.injectFaults)
	}
	c.After(0, c.destroyTombstones)
	c.beginAhead()
	c.beginTimestampFaults()
	c.clients[3].leaveOldRecords(c.startRace)
	c.Run(func() bool { return c.Now < raceTime && c.Ran < maxSteps })
	c.heal()
	if err := c.drain(); err != nil {
		return err
	}
	sealer := c.clients[1]
	sealer.writeSession(func(dead foci.Version) { sealer.seal(slotKeys[0], dead) })
	if err := c.drain(); err != nil {
		return err
	}
	if last := &c.history[len(c.history)-1]; last.Outcome != check.Acknowledged {
		return livenessError("the journal cannot be sealed after all faults were healed: %v", last)
	}
	// Each read picks its own quorum. A read from all groups fails while one replica has promised a ballot far ahead of
	// the clocks and holds an unfinished write.
	for _, reader := range c.clients[:2] {
		for _, key := range c.keys {
			if err := c.mustAct(reader, check.Get, key, foci.Quorum); err != nil {
				return err
			}
		}
	}
	return cmp.Or(c.completionErr, c.quorumErr, check.Durable(c.history, c.logged), check.Register(c.history, 20*time.Second))
}

// leaveOldRecords stores the tombstones of an earlier file system and a slot to trim. On success it runs the callback.
func (c *client) leaveOldRecords(then func()) {
	left := 0
	write := func(a check.Action, key string) {
		left++
		i := len(c.history)
		c.act(a, key, foci.Quorum, func() {
			if c.history[i].Outcome != check.Acknowledged {
				return
			}
			if left--; left == 0 {
				then()
			}
		})
	}
	write(check.Remove, "block")
	write(check.Remove, slotKeys[1])
	write(check.Put, "trimmed")
}

// startRace writes a heartbeat, and then schedules the owner, two sealers and some readers.
func (c *cluster) startRace() {
	owner, window := c.clients[0], c.Between(time.Millisecond, 600*time.Millisecond)
	soon := func(cl *client, f func()) { c.After(c.UpTo(window), cl.proc.During(f)) }
	owner.writeSession(func(beat foci.Version) {
		soon(owner, func() { owner.guess(check.Put, "block", beat) })
		soon(owner, func() { owner.guess(check.Remove, "trimmed", beat) })
		for _, key := range slotKeys {
			soon(owner, func() { owner.guess(check.Swap, key, beat) })
			for _, reader := range c.clients[2:] {
				soon(reader, func() { reader.act(check.Get, key, foci.Quorum, func() {}) })
			}
		}
		for _, sealer := range c.clients[1:3] {
			soon(sealer, func() {
				sealer.writeSession(func(dead foci.Version) {
					for _, key := range slotKeys {
						sealer.seal(key, dead)
					}
				})
			})
		}
	})
}

// beginWrite adds a write to the history, and returns its index and its record. A swap requires an absent object.
func (c *client) beginWrite(a check.Action, key string) (int, record.Record) {
	i, op := len(c.history), record.OpPut
	o := check.Op{Client: c.number, Key: key, Action: a, Level: foci.Quorum, Call: int64(c.Now), Outcome: check.Unknown, Value: writeName(i)}
	switch a {
	case check.Swap:
		o.Expected = []string{""}
	case check.Remove:
		op, o.Value = record.OpRemove, ""
	}
	c.history = append(c.history, o)
	return i, c.record(op, &o)
}

// runChange performs a change through Paxos.
func (c *client) runChange(change paxos.Change, then func(foci.Version, error)) {
	cfg := c.config(foci.Quorum)
	p := c.propose(&cfg, change)
	c.run(p, cfg.Deadline, func() { then(p.Result()) })
}

// writeSession writes the session object. If that succeeds, it passes the new version to the callback.
func (c *client) writeSession(then func(foci.Version)) {
	i, rec := c.beginWrite(check.Put, sessionKey)
	c.runChange(paxos.Change{Record: rec}, func(v foci.Version, err error) {
		if c.finish(i, v, err); err == nil {
			then(v)
		}
	})
}

// seal writes a slot if it is empty. The dead argument is a version of the session object that was written after the
// owner's heartbeat.
func (c *client) seal(key string, dead foci.Version) {
	i, rec := c.beginWrite(check.Swap, key)
	edit := paxos.Edit{Above: dead, Anchor: sessionKey}
	switch c.mutant {
	case SealByClock:
		edit = paxos.Edit{}
	case SealWithoutAnchor:
		edit.Anchor = ""
	}
	c.runChange(paxos.Change{Record: rec, If: paxos.Condition{Absent: true}, Edit: edit}, func(v foci.Version, err error) {
		if foci.KindOf(err) == foci.PreconditionFailed {
			c.history[i].Refused, err = true, nil
		}
		c.finish(i, v, err)
	})
}

// guess writes under the timestamp of a heartbeat, and falls back as a client does.
func (c *client) guess(a check.Action, key string, beat foci.Version) {
	if c.mutant == GuessByClock {
		beat.Time = c.wall()
	}
	i, rec := c.beginWrite(a, key)
	cfg := c.config(foci.Quorum)
	w := quorum.NewGuess(cfg, rec, beat.Time)
	c.run(w, cfg.Deadline, func() {
		if v, err := w.Result(); err == nil {
			c.Guessed++
			c.finish(i, v, nil)
			return
		}
		c.Misguessed++
		ended := func(v foci.Version, err error) {
			if err == nil { // After a failure the outcome stays unknown, because the guess may have taken effect.
				c.finish(i, v, nil)
			}
		}
		if a == check.Swap {
			c.runChange(paxos.Change{Record: rec, If: paxos.Condition{Absent: true}}, ended)
			return
		}
		cfg := c.config(foci.Quorum)
		plain := quorum.NewWrite(cfg, rec)
		c.run(plain, cfg.Deadline, func() { ended(plain.Result()) })
	})
}
