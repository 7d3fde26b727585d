package sums

import (
	"bytes"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Answer returns the sums that a comparison requests, restricted to the given token ranges, and
// the depth of the tree.
//
// Kinds of errors: Busy while the sums are not complete, Invalid.
func (k *Keeper) Answer(w digest.Which, q *digest.Request, ranges []ring.TokenRange) (sums []record.Sum, depth int, err error) {
	if depth, few := k.canScanDirectly(ranges); few {
		sums, err := q.Count(depth, func(add func(uint64, record.Sum)) error { return k.each(w, ranges, add) })
		return sums, depth, err
	}
	sums, parts, depth, err := k.completeLeafSums(w, q, ranges)
	if err != nil {
		return nil, 0, err
	}
	for _, p := range parts {
		sum, err := k.partSum(w, &p)
		if err != nil {
			return nil, 0, err
		}
		sums[p.Sum] = sums[p.Sum].Add(sum)
	}
	return sums, depth, nil
}

// leafPart is a token range that covers only part of a leaf.
type leafPart struct {
	digest.Part
	leaf    ring.TokenRange
	leafSum record.Sum
}

// partSum returns the sum of the objects in a part of a leaf.
//
// The leaves of the digest tree divide the whole ring, of which the backend owns only a share. In a larger cluster,
// each of the backend's leaves therefore holds more objects, and reading a part of a leaf from the index is expensive.
// partSum can usually skip that read. A part usually ends where the backend's own token range ends. The rest of the
// leaf is then empty, so the part's sum equals the leaf's sum.
//
// If the last objects in the rest of the leaf are dropped concurrently, the result still includes them. Like a
// concurrent write, that can make equal replicas look different. It cannot make different replicas look equal.
func (k *Keeper) partSum(w digest.Which, p *leafPart) (sum record.Sum, err error) {
	var rest []ring.TokenRange
	if p.First > p.leaf.First {
		rest = append(rest, ring.TokenRange{First: p.leaf.First, Last: p.First - 1})
	}
	if p.Last < p.leaf.Last {
		rest = append(rest, ring.TokenRange{First: p.Last + 1, Last: p.leaf.Last})
	}
	empty := true
	for i := 0; i < len(rest) && empty && err == nil; i++ {
		err = k.objects(w, rest[i], foci.ID{}, func(*wire.ObjectSum) bool {
			empty = false
			return false
		})
	}
	if empty || err != nil {
		return p.leafSum, err
	}
	err = k.each(w, []ring.TokenRange{p.TokenRange}, func(_ uint64, s record.Sum) { sum = sum.Add(s) })
	return sum, err
}

// fewObjects is the approximate number of objects that Answer reads directly from the index
// while the sums are incomplete. A backend that is being filled after a crash compares small
// ranges and should not have to wait.
const fewObjects = 4096

// canScanDirectly reports whether the sums are incomplete and the token ranges hold few objects. It
// also returns the depth that the tree will have.
func (k *Keeper) canScanDirectly(ranges []ring.TokenRange) (depth int, few bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree != nil || k.next == nil {
		return 0, false
	}
	part := 0.0
	for _, a := range ranges {
		part += float64(a.Last-a.First) / (1 << 64)
	}
	return k.next.Depth(), part*float64(k.cfg.Objects()) <= fewObjects
}

// each calls add for every object in the given token ranges.
func (k *Keeper) each(w digest.Which, ranges []ring.TokenRange, add func(prefix uint64, s record.Sum)) error {
	for _, a := range ranges {
		err := k.objects(w, a, foci.ID{}, func(o *wire.ObjectSum) bool {
			add(o.ID.Prefix(), o.Sum)
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (k *Keeper) completeLeafSums(w digest.Which, q *digest.Request, ranges []ring.TokenRange) (sums []record.Sum, parts []leafPart, depth int, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree == nil {
		if w == digest.All { // the requester is receiving a range transfer, so the scan should hurry; anti-entropy can wait
			k.lastUrgentRequest = time.Now()
		}
		return nil, nil, 0, &foci.Error{
			Kind: foci.Busy, Msg: "the digest sums are not complete yet: they are being rebuilt from the index", Fix: "try again later", RetryAfter: retryDelay,
		}
	}
	sums, partial, err := k.tree.Answer(w, q, ranges)
	for _, p := range partial {
		leaf, sum := k.tree.LeafOf(w, p)
		parts = append(parts, leafPart{p, leaf, sum})
	}
	return sums, parts, k.tree.Depth(), err
}

// Objects calls yield, in id order, for the objects after the given id that lie in both the
// cells and the token ranges, until yield returns false. It skips objects that add nothing to
// the sums selected by w. cells must be ascending.
func (k *Keeper) Objects(w digest.Which, level int, cells []uint32, ranges []ring.TokenRange, startID foci.ID, yield func(*wire.ObjectSum) bool) error {
	for _, c := range cells {
		for _, a := range digest.Within(ranges, digest.Span(level, c)) {
			enough := false
			err := k.objects(w, a, startID, func(o *wire.ObjectSum) bool {
				enough = !yield(o)
				return !enough
			})
			if err != nil || enough {
				return err
			}
		}
	}
	return nil
}

// objects yields the objects in token range a whose ids are greater than startID.
func (k *Keeper) objects(w digest.Which, a ring.TokenRange, startID foci.ID, yield func(*wire.ObjectSum) bool) error {
	if startID.Prefix() > a.Last {
		return nil
	}
	from, to := a.IDs()
	if bytes.Compare(from[:], startID[:]) < 0 {
		from = startID
	}
	return k.cfg.Scan(from, to, func(id foci.ID, set uint32, v *record.ReplicaState) bool {
		if set != k.set {
			return true
		}
		n := k.cfg.Key.Object(&id, v)
		sum := n.Of(w)
		return id == startID || sum == (record.Sum{}) || yield(&wire.ObjectSum{ID: id, Sum: sum})
	})
}
