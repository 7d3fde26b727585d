package mount

import "time"

// A recovery discards the unflushed changes and the locks of a mount that is only paused or cut off. Another mount
// accepts that cost after one TTL, because its own programs may be waiting. No program waits for a snapshot, a backup,
// a mirror or a check, so their sessions are patient: they recover a mount only after a much longer silence.

// silenceTTLs is the default of [Config.SilenceLimit], in TTLs.
const silenceTTLs = 30

// SilenceLimit returns the default of [Config.SilenceLimit] for a lease TTL.
func SilenceLimit(ttl time.Duration) time.Duration { return silenceTTLs * ttl }

// isExpired reports whether the mount may recover a session that it has just read. The asked argument is the time at
// which the read was sent.
func (rc *recoverer) isExpired(p *peer, asked time.Duration, patient bool) bool {
	// After an outage of the store, every session has missed heartbeats. The time therefore counts only
	// while this mount's own heartbeats succeed.
	quiet := asked - max(p.quietSince, rc.session.healthySince)
	if !rc.session.leasesValid() || quiet < rc.cfg.Super.TTL {
		return false
	}
	// The heartbeat's timestamp shows the silence from before this session began. A wrong wall clock cannot make the
	// wait shorter than one TTL.
	return !patient || !p.record.IsMount() || max(quiet, rc.peers.beatAge(p)) >= rc.cfg.SilenceLimit
}

// beatAge returns the age of a session's last heartbeat by the wall clocks of both mounts.
func (pt *peerTable) beatAge(p *peer) time.Duration { return time.Duration(pt.wall - p.beatTime) }

// isOverdue reports whether a session seems to have missed a heartbeat.
func (pt *peerTable) isOverdue(p *peer) bool { return pt.beatAge(p) > 2*pt.cfg.heartbeatInterval() }

// isSilent reports whether the reads of a session have shown the same heartbeat for one TTL.
func (pt *peerTable) isSilent(p *peer) bool {
	return !p.ended && p.checkedAt-p.quietSince >= pt.cfg.Super.TTL
}

// waitsForSilentMount reports whether the call's last attempt needed a lease that the mount will not recover soon.
func (c *Call) waitsForSilentMount() bool {
	m := c.m
	holder := m.peers.byID[c.waitHolder]
	return m.cfg.Patient && holder != nil && holder.record.IsMount() && m.peers.isSilent(holder)
}
