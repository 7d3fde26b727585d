// Package share divides a process's resource limits among its peers, so that no peer can starve
// the others. By default, a principal may hold at most an eighth of a limit. A quarter is reserved
// for cluster members.
//
// A [Pool] is one limit, on bytes or on a count. Its caller does the following, in order:
//
//  1. Call [Pool.Join] to get the peer's [Part].
//  2. Call [Pool.Take] before using the resource. If it fails, [Pool.Why] gives the reason.
//  3. Call [Pool.Give] when the resource is free again.
//  4. Call [Pool.Leave] once for each Join. Leave may be called before Give.
//
// A [Budget] limits a rate of work instead. An [Intake] queues large request bodies instead of
// refusing them. The package has no goroutines or locks, so the owner must serialize calls.
package share

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
)

const (
	perPrincipal = 8 // one principal may hold limit/8
	forMembers   = 4 // limit/4 is kept for members
)

// Who identifies a peer for accounting. Unauthenticated peers cannot be told apart, so they
// share one part, which may use everything except the members' reserve.
type Who struct {
	Principal rights.Principal
	Member    bool // a data node or a node client; it may use everything
}

// Pool tracks the usage of one limited resource.
type Pool struct {
	limit, used int64
	share       int64 // share is the limit for one principal.
	parts       map[Who]*Part
}

// Part is one peer's usage of a pool.
type Part struct {
	who       Who
	used      int64
	pins      int   // pins counts the Join calls without a matching Leave.
	peerLimit int64 // limit for this peer
	poolLimit int64 // poolLimit is the total pool usage up to which this peer may take more.
}

// New returns a pool.
func New(limit int64) *Pool { return NewWithShare(limit, 0) }

// NewWithShare returns a pool of which one principal may hold the given share. A share of 0 selects the default.
func NewWithShare(limit, share int64) *Pool {
	return &Pool{limit: limit, share: cmp.Or(share, max(1, limit/perPrincipal)), parts: map[Who]*Part{}}
}

// Join returns a peer's part, creating it if needed. The part stays in the pool until every Join has its Leave and the
// part holds nothing. The number of parts is thus bounded by the joins and held units.
func (p *Pool) Join(w Who) *Part {
	h := p.parts[w]
	if h == nil {
		h = &Part{who: w, peerLimit: p.limit, poolLimit: p.limit}
		if !w.Member && !mutant.On(mutant.MembersReserve) {
			h.poolLimit -= p.limit / forMembers
		}
		if !w.Member && w.Principal != "" && !mutant.On(mutant.PrincipalShare) {
			h.peerLimit = p.share
		}
		p.parts[w] = h
	}
	h.pins++
	return h
}

// Leave undoes one call of Join.
func (p *Pool) Leave(h *Part) {
	h.pins--
	p.drop(h)
}

func (p *Pool) drop(h *Part) {
	if h.used == 0 && h.pins == 0 && p.parts[h.who] == h {
		delete(p.parts, h.who)
	}
}

// Take takes n units and reports whether they fit. It must be called between Join and Leave. If
// the pool is empty, any amount fits.
func (p *Pool) Take(h *Part, n int64) bool { return p.Grow(h, 0, n) }

// Grow raises one reservation to n units, and reports whether they fit. The reserved argument is the
// reservation's current size. If the units do not fit, nothing changes.
func (p *Pool) Grow(h *Part, reserved, n int64) bool {
	others, siblings := p.used-reserved, h.used-reserved
	if others > 0 && others+n > h.poolLimit || siblings > 0 && siblings+n > h.peerLimit {
		return false
	}
	p.Force(h, n-reserved)
	return true
}

// Force takes n units regardless of the limits, for resources that cannot be refused.
func (p *Pool) Force(h *Part, n int64) {
	p.used += n
	h.used += n
}

// Give returns n units.
func (p *Pool) Give(h *Part, n int64) {
	p.used -= n
	h.used -= n
	p.drop(h)
}

// Over reports whether the peer or the pool has reached its limit.
func (p *Pool) Over(h *Part) bool { return p.used >= h.poolLimit || h.used >= h.peerLimit }

// Why describes the limit that made Take refuse n units.
func (p *Pool) Why(h *Part, n int64) string {
	if h.used > 0 && h.used+n > h.peerLimit {
		return fmt.Sprintf("%s has reached its share, %d of %d", h.who.Principal, h.used, p.limit)
	}
	return fmt.Sprintf("%d of %d are in use", p.used, p.limit)
}

// Used returns the total units held by all peers.
func (p *Pool) Used() int64 { return p.used }

// Limit returns the pool's capacity.
func (p *Pool) Limit() int64 { return p.limit }

// Parts returns the number of parts in the pool.
func (p *Pool) Parts() int { return len(p.parts) }

// Top returns the n peers that hold the most.
func (p *Pool) Top(n int) []report.ShareHolder {
	var all []report.ShareHolder
	for w, h := range p.parts {
		if h.used > 0 {
			all = append(all, report.ShareHolder{Principal: string(w.Principal), Member: w.Member, Used: h.used})
		}
	}
	slices.SortFunc(all, func(a, b report.ShareHolder) int {
		return cmp.Or(cmp.Compare(b.Used, a.Used), cmp.Compare(a.Principal, b.Principal))
	})
	return all[:min(n, len(all))]
}
