package mount

import (
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// patrol recovers dead sessions even if no call needs their leases, so that their space is freed.
//
// A scan reads every session, so the cost would be quadratic if every mount scanned. In each round, a mount therefore
// reads the session of the next older mount twice, and skips its scan if that mount has sent a heartbeat in between.
//
//  1. The oldest live mount scans in every round, however many mounts have died.
//  2. A round takes three intervals, and the two reads take place at the start and the end of the last interval. The
//     oldest survivor thus scans within four intervals of a crash, and its next scan recovers all dead sessions.
//  3. Any number of mounts may scan at once, so a mount needs no complete list of the older mounts.
type patrol struct {
	*env
	session  *session
	peers    *peerTable
	recovery *recoverer

	relieved bool // relieved reports that an older mount was alive in the last round, so that this mount need not scan.
}

func (pa *patrol) run(t *task) {
	for {
		t.sleep(2 * pa.cfg.JanitorInterval)
		pa.relieved = pa.olderMountBeats(t)
		if !pa.relieved {
			pa.recovery.cleanSessions(t, pa.recovery.inspect)
		}
	}
}

// olderMountBeats waits for one interval, and reports whether the next older mount has sent a heartbeat meanwhile.
func (pa *patrol) olderMountBeats(t *task) bool {
	older := pa.nextOlderMount(t)
	if older == nil {
		t.sleep(pa.cfg.JanitorInterval)
		return false
	}
	beat := older.record.Beat
	t.sleep(pa.cfg.JanitorInterval)
	pa.peers.read(t, older)
	return older.mayPatrol() && older.record.Beat > beat
}

// nextOlderMount reads and returns the youngest of the older mounts, or nil. It needs no listing, because
// [nameLease.join] has listed the sessions.
func (pa *patrol) nextOlderMount(t *task) *peer {
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(pa.peers.byID))) {
		p := pa.peers.get(id)
		if id >= pa.session.id || !p.mayPatrol() {
			continue
		}
		pa.peers.read(t, p)
		if p.mayPatrol() {
			return p
		}
	}
	return nil
}

// mayPatrol reports whether the session can scan on behalf of younger sessions. A command's session cannot, because a
// command waits for silent mounts instead of recovering them promptly.
func (p *peer) mayPatrol() bool {
	return !p.ended && !p.damaged && p.record.State == fsformat.Live && p.record.IsMount()
}
