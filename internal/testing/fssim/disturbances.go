package fssim

import (
	"fmt"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// A disturbance is a single problem that the file system must absorb: no session may be lost, and no call may fail
// without a cause. The phase with random faults (see sim.storm) cannot check these properties, because those faults can
// legitimately cause such results.

// checkDisturbance runs one disturbance on a new file system of format 2.
func (s *sim) checkDisturbance() {
	s.counts.Disturbances++
	s.faulty, s.maxSkew, s.snapshots = false, 0, nil
	s.super.Format2 = true
	oneOf(s, (*sim).silenceSoleMount, (*sim).killSoleMount, (*sim).killBesideBystander, (*sim).slowBesideBystander,
		(*sim).exhaustQuota, (*sim).fillWithCopies)(s)
}

// runCommand runs body in a patient session, as a snapshot command does, and then compares the snapshots with the model.
func (s *sim) runCommand(body func(*worker)) {
	config := s.config
	config.Path, config.Patient = "(command)", true
	h := s.startHost(config)
	s.runOn(h, func(w *worker) {
		body(w)
		w.checkSnapshots()
		w.shutdown()
	})
	h.stop()
}

// changeFiles makes some changes that need no other host.
func (w *worker) changeFiles() {
	w.createFile()
	for range 12 {
		oneOf[operation](w.sim, (*worker).createFile, (*worker).mkdir, (*worker).write, (*worker).write, (*worker).sync)(w)
		w.sleep(w.UpTo(w.think))
	}
}

// unmountAfter waits for a worker of a host, and unmounts the host.
func (s *sim) unmountAfter(h *host, busy *process) {
	s.runOn(h, func(w *worker) {
		w.until(func() bool { return busy.ended })
		w.shutdown()
	})
	h.stop()
}

// silenceSoleMount pauses the only mount for longer than the TTL. A snapshot must wait for the mount.
func (s *sim) silenceSoleMount() {
	s.trace("disturbance: the only mount is silent")
	s.format()
	h := s.newHost(false)
	busy := h.spawn((*worker).changeFiles)
	s.wait(func(p *process) { p.sleep(p.UpTo(20*maxLatency + 6*s.think)) })
	h.pause(s.Between(s.super.TTL, s.config.SilenceLimit-s.super.TTL), false)
	s.runCommand(func(w *worker) {
		if w.Chance(0.3) {
			w.reclaim(false)
		}
		w.takeSnapshot()
	})
	s.unmountAfter(h, busy)
}

// killSoleMount checks that a mount which never returns delays a snapshot until its silence reaches the limit, even
// if that silence began before the command.
func (s *sim) killSoleMount() {
	s.trace("disturbance: the only mount dies")
	s.format()
	h, ttl := s.newHost(false), s.super.TTL
	s.runOn(h, (*worker).changeFiles)
	h.stop()
	limit := s.Now + s.config.SilenceLimit
	s.wait(func(p *process) { p.sleep(p.UpTo(2 * s.config.SilenceLimit)) })
	s.runCommand(func(w *worker) {
		latest := max(limit, s.Now+ttl) + 2*ttl
		w.takeSnapshot()
		if s.Now < limit-ttl/2 || s.Now > latest {
			s.fail("the snapshot is complete, but the dead mount's silence reaches the limit at %v", limit)
		}
	})
}

func (s *sim) killBesideBystander() {
	s.trace("disturbance: one of two mounts dies")
	s.format()
	s.watchBystander(func(victim *host, _ func() bool) *process {
		s.runOn(victim, (*worker).changeFiles)
		victim.stop()
		return nil
	})
}

// slowBesideBystander keeps one mount busy, and makes each of its writes take longer than the first attempt of a
// freeze.
func (s *sim) slowBesideBystander() {
	s.trace("disturbance: one of two mounts is slow")
	s.super.TTL = 10 * time.Second // The slow heartbeats must arrive in time.
	s.format()
	s.watchBystander(func(slow *host, done func() bool) *process {
		s.runOn(slow, func(w *worker) { w.stat(fsformat.Root) })
		slow.writeDelay = s.Between(1100*time.Millisecond, 1500*time.Millisecond)
		return slow.spawn(func(w *worker) {
			w.createFile()
			for !done() {
				w.write()
				w.sleep(w.UpTo(time.Second))
			}
			slow.writeDelay = 0
		})
	})
}

// bystanderDelay is the longest time for which a snapshot may block a mount that has no problem.
const bystanderDelay = 1500 * time.Millisecond

// watchBystander takes a snapshot while one host changes its own directory, and another host has a problem. The
// function disturb causes that problem, and returns the other host's worker if the host is still running.
func (s *sim) watchBystander(disturb func(other *host, done func() bool) *process) {
	bystander, other := s.newHost(false), s.newHost(false)
	var dir ino
	s.runOn(bystander, func(w *worker) { dir = w.create(item{fsformat.Root, "own"}, mount.NewNode{Mode: fsmodel.ModeDir}) })
	done := false
	disturbed := disturb(other, func() bool { return done })
	watching := bystander.spawn(func(w *worker) {
		w.patient = true
		for n := 0; !done; n++ {
			began := s.Now
			w.create(item{dir, fmt.Sprint(n)}, mount.NewNode{Mode: fsmodel.ModeRegular})
			if s.Now-began > bystanderDelay {
				s.fail("a snapshot blocked %v for %v", bystander, s.Now-began)
			}
			w.sleep(w.UpTo(time.Second))
		}
	})
	s.runCommand(func(w *worker) {
		oneOf[operation](s, (*worker).takeSnapshot, (*worker).takeSnapshot, (*worker).upgrade)(w)
		done = true
	})
	s.unmountAfter(bystander, watching)
	if disturbed != nil {
		s.unmountAfter(other, disturbed)
	}
}

// exhaustQuota changes attributes between snapshots, and counts the pages that are saved beyond the quota.
func (s *sim) exhaustQuota() {
	s.trace("disturbance: the quota is exhausted")
	s.format()
	const quota, mostCopies = 4096, 3 // A copy counts as at least 256 bytes, and the copies may take an eighth of the quota.
	s.runAlone(false, func(w *worker) {
		w.changeFiles()
		w.host.short, s.graceWaived = true, true
		w.host.machine.SetSpace(mount.SpaceReport{Full: mount.EDQUOT, Quota: quota})
		for range 6 {
			w.takeSnapshot()
			w.setAttr()
			w.setAttr()
		}
		w.takeSnapshot()
		if saved := s.store.keys(fsformat.SavedPrefix); len(saved) > mostCopies {
			s.fail("the quota is exhausted, but the mount has saved %q", saved)
		}
		w.checkSnapshots()
	})
}

// fillWithCopies makes a coded store refuse writes until its nodes have freed the space of full copies. The mount must
// wait without failing a call and without using the reserve.
func (s *sim) fillWithCopies() {
	s.trace("disturbance: full copies fill the disks")
	s.format()
	s.runAlone(false, func(w *worker) {
		w.stat(fsformat.Root)
		w.host.machine.SetSpace(mount.SpaceReport{Free: oneOf[int64](s, 0, 1<<30), Pending: 1 << 30, Coded: true, Full: mount.ENOSPC})
		refuses := map[mount.Priority]bool{mount.Normal: true, mount.Essential: s.Chance(0.3)}
		s.full = shortage{until: s.Now + s.UpTo(3*s.super.TTL), status: mount.NoSpace, refuses: refuses, temporary: true}
		w.changeFiles()
		w.sync()
		w.audit()
	})
}
