package fssim

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// recoveryTTLs is the documented time within which idle mounts recover a dead mount.
const recoveryTTLs = 7

// formatForCrowd creates a file system whose mounts use the intervals of production.
func (s *sim) formatForCrowd() {
	s.format()
	s.config.JanitorInterval, s.config.SilenceLimit = 0, 0
}

func (s *sim) idle(d time.Duration) { s.wait(func(p *process) { p.sleep(d) }) }

func TestIdleCostIsLinear(t *testing.T) {
	cost := func(mounts int) (requests, keys int) {
		_, err := simulate(1, nil, func(s *sim) {
			s.formatForCrowd()
			for range mounts {
				s.runOn(s.newHost(false), (*worker).createFile)
			}
			s.idle(s.super.TTL)
			before := s.counts
			s.idle(12 * s.super.TTL)
			requests, keys = s.counts.Requests-before.Requests, s.counts.ListedKeys-before.ListedKeys
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%d mounts sent %d requests and listed %d keys", mounts, requests, keys)
		return requests, keys
	}
	fewRequests, fewKeys := cost(5)
	requests, keys := cost(50)
	if requests > 12*fewRequests || keys > 12*fewKeys {
		t.Error("ten times the mounts cost more than twelve times as much")
	}
}

// TestIdleMountsRecoverTheDead stops random subsets of many mounts, until one mount is left. No call needs the dead
// mounts' leases. Commands and read-only mounts start between the writable mounts, and recover nothing.
func TestIdleMountsRecoverTheDead(t *testing.T) {
	for seed := *from; seed < *from+uint64(max(1, budget()/4)); seed++ {
		_, err := simulate(seed, nil, func(s *sim) {
			s.faulty = false // No live mount may lose its session.
			s.formatForCrowd()
			mounts := s.startCrowd()
			for len(mounts) > 1 {
				s.idle(s.UpTo(4 * s.super.TTL))
				mounts = s.thinCrowd(mounts)
			}
			s.runOn(mounts[0], (*worker).audit)
		})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// startCrowd starts hosts of all kinds, and returns the writable mounts, oldest first.
func (s *sim) startCrowd() (mounts []*host) {
	command := s.config
	command.Path, command.Patient = "(command)", true
	for range 2 + s.Rand.IntN(14) {
		if s.Chance(0.2) {
			s.startHost(command)
		}
		if s.Chance(0.2) {
			s.newHost(true)
		}
		s.idle(s.UpTo(s.super.TTL / 2))
		h := s.newHost(false)
		s.runOn(h, (*worker).createFile)
		mounts = append(mounts, h)
	}
	return mounts
}

// thinCrowd unmounts some mounts and kills others at one instant. It checks the recovery, and returns the survivors.
func (s *sim) thinCrowd(mounts []*host) (survivors []*host) {
	spared, share := pick(s, mounts), oneOf(s, 0.3, 0.7, 1)
	var victims []*host
	for _, h := range mounts {
		switch {
		case h == spared || !s.Chance(share):
			survivors = append(survivors, h)
		case s.Chance(0.2):
			s.runOn(h, (*worker).shutdown)
			h.stop()
		default:
			s.runOn(h, (*worker).mkdir)
			victims = append(victims, h)
		}
	}
	var dead []fsformat.SessionID
	for _, h := range victims {
		id, _ := h.machine.Position()
		dead = append(dead, id)
		h.stop()
	}
	s.idle(time.Duration(float64(s.super.TTL) * (recoveryTTLs + replayAllowance)))
	left := slices.DeleteFunc(dead, func(id fsformat.SessionID) bool {
		record, _ := fsformat.DecodeSession(s.store.object(id.Key()).data)
		return record.State == fsformat.Swept
	})
	if len(left) > 0 {
		s.fail("the dead sessions %v have not been recovered and swept", left)
	}
	return survivors
}
