package share

import "time"

// RetainedBody is the memory of one body that a forwarder keeps after it has responded to its own
// store request, because copies of the body are still on their way to other replicas. The caller
// sets the exported fields, calls [Intake.Retain] whenever the state of the copies changes, and
// finally calls [Intake.Release].
//
// Two pools limit this memory:
//
//  1. A body whose write still lacks a quorum is charged to the pool for quorums. Once a principal has used a quarter
//     of its share of this pool, its further bodies with [Ticket.Forwards] stay queued. The forwarder thus accepts
//     uploads no faster than it can pass them on.
//  2. If only a minority of the replicas lacks a body, the body is charged to the pool for stragglers. This pool never
//     delays an upload. If it is full, the forwarder drops the copies, so that a slow replica does not slow down the
//     other replicas.
//
// The copies themselves are admitted without regard to these pools. Two forwarders that send copies
// to each other therefore cannot deadlock.
type RetainedBody struct {
	Who  Who
	Size int64

	pool *Pool // pool is nil while nothing is charged.
	part *Part
}

// Retain charges a body to the pool for stragglers or to the pool for quorums, and releases its charge to the other
// pool. It reports whether the body fits; if not, nothing stays charged. Retain appends to the out slice the decisions
// for the queued bodies that are admitted as a result.
func (n *Intake) Retain(out []Decision, now time.Duration, r *RetainedBody, stragglers bool) ([]Decision, bool) {
	pool := n.forQuorums
	if stragglers {
		pool = n.forStragglers
	}
	if r.pool == pool {
		return out, true
	}
	out = n.Release(out, now, r)
	part := pool.Join(r.Who)
	if !pool.Take(part, r.Size) {
		pool.Leave(part)
		return out, false
	}
	r.pool, r.part = pool, part
	return out, true
}

// Release releases the charge of a body, if it has one. It appends to the out slice the decisions for the queued bodies
// that are admitted as a result.
func (n *Intake) Release(out []Decision, now time.Duration, r *RetainedBody) []Decision {
	if r.pool == nil {
		return out
	}
	r.pool.Give(r.part, r.Size)
	r.pool.Leave(r.part)
	r.pool, r.part = nil, nil
	return n.fill(out, now)
}

// Retained returns the bytes of all retained bodies.
func (n *Intake) Retained() int64 { return n.forQuorums.used + n.forStragglers.used }

// backlogged reports whether a body must wait until earlier bodies have been passed on. The threshold
// leaves room in the pool for the bodies that are already admitted.
func (n *Intake) backlogged(t *Ticket) bool {
	return t.Forwards && (4*t.backlog.used >= t.backlog.peerLimit || 2*n.forQuorums.used >= t.backlog.poolLimit)
}
