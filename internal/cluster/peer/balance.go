package peer

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/quorum"
)

// The data shards of a code lie on only some of the disks. While downloads wait for those disks, a read of a complete
// chunk uses the parity shards on less busy local disks instead. Such a read needs decoding, but transfers no extra
// bytes. A parity shard on another node is never preferred, because this process knows too little about the load of that
// node's disks.

const (
	// parityPenalty is added to the reads of a parity shard's disk, so that equally busy disks cause no decoding.
	parityPenalty = 1
	minBalanced   = 1 << 20 // minBalanced is the smallest chunk size at which reading from a less busy disk is worth the cost of decoding.
)

// shardReads counts the running reads of complete shards.
type shardReads struct {
	mu     sync.Mutex
	byDisk map[foci.BackendID]int // guarded by mu
}

// mayBalance reports whether a client reads a complete chunk, and no disk must be avoided for another reason.
func mayBalance(w *coded.Want, plan *quorum.Plan) bool {
	return w.OfContent && uint64(w.Length) == w.Size && w.Length >= minBalanced && len(w.Down)+len(plan.Slow) == 0
}

// balanceShards chooses the shards for a read of a complete chunk, and returns the groups to ask last. Call end when the read has finished.
func (p *Peer) balanceShards(bucket string, id foci.ID) (last []foci.Group, end func()) {
	l := p.Layout()
	s := l.SchemeOf(bucket)
	if !s.IsSteady() || p.downloadLoans.Limit() == 0 {
		return nil, func() {}
	}
	needed := int(s.Code.Data)
	isWaiting := p.downloadLoans.Lent() > 0
	disks, mayPrefer := make([]foci.BackendID, len(s.Groups)), make([]bool, len(s.Groups))
	for i, g := range s.Groups {
		owner, _, _ := l.Owner(g, id)
		b := l.Backend(owner)
		if b == nil {
			return nil, func() {}
		}
		disks[i], mayPrefer[i] = b.DiskID(), isWaiting && b.Node == p.cfg.Mesh.Node
	}
	positions := p.shardReads.begin(disks, needed, mayPrefer)
	if slices.Max(positions[:needed]) >= needed {
		for _, i := range positions[needed:] {
			last = append(last, s.Groups[i])
		}
	}
	return last, func() { p.shardReads.end(disks, positions[:needed]) }
}

// begin returns the shard positions in order of preference, and counts one read on each disk of positions[:needed]. A
// parity shard can precede a data shard only if the mayPrefer argument is true for the parity shard's position.
func (r *shardReads) begin(disks []foci.BackendID, needed int, mayPrefer []bool) (positions []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byDisk == nil {
		r.byDisk = map[foci.BackendID]int{}
	}
	costs := make([]int, len(disks))
	for i, disk := range disks {
		positions, costs[i] = append(positions, i), r.byDisk[disk]
		switch {
		case i < needed:
		case mayPrefer[i]:
			costs[i] += parityPenalty
		default:
			costs[i] = math.MaxInt
		}
	}
	slices.SortStableFunc(positions, func(a, b int) int { return cmp.Compare(costs[a], costs[b]) })
	for _, i := range positions[:needed] {
		r.byDisk[disks[i]]++
	}
	return positions
}

func (r *shardReads) end(disks []foci.BackendID, positions []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, i := range positions {
		r.byDisk[disks[i]]--
	}
}
