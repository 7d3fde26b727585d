package route

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// perSum is roughly how many entries one checksum of a digest covers. With a small value, a single change causes only a
// short list of versions to be sent. If the value is too small, however, the digest becomes larger than a list of all
// versions.
const perSum = 16

// Digest returns checksums over the versions of all entries. A larger table has more checksums.
// The order of entries does not matter.
func (r *Routes) Digest() []uint64 {
	n := 1
	for n < wire.MaxSums && n*perSum < len(r.nodes) {
		n *= 2
	}
	return r.fold(n)
}

// fold returns the digest reduced to n checksums. n must be a power of two.
func (r *Routes) fold(n int) []uint64 {
	sums := make([]uint64, n)
	for i, s := range r.sums {
		sums[i%n] += s
	}
	return sums
}

// Differs reports whether the given digest differs from this table's digest.
func (r *Routes) Differs(sums []uint64) bool {
	return len(sums) == 0 || len(r.differing(sums, r.fold(len(sums)))) > 0
}

// differing returns a flag for each checksum, set if the two digests differ there. It returns nil
// if all checksums are equal.
func (r *Routes) differing(theirs, ours []uint64) []bool {
	var out []bool
	for i, s := range ours {
		if i >= len(theirs) || s != theirs[i] {
			if out == nil {
				out = make([]bool, len(ours))
			}
			out[i] = true
		}
	}
	return out
}

// under returns the nodes whose entries are covered by the marked checksums.
func (r *Routes) under(marked []bool) []*node {
	if marked == nil {
		return nil
	}
	var out []*node
	for id, n := range r.nodes {
		if marked[int(id[0])%len(marked)] {
			out = append(out, n)
		}
	}
	slices.SortFunc(out, func(a, b *node) int { return compareIDs(a.entry.Node, b.entry.Node) }) // keeps simulation runs deterministic
	return out
}

// Versions builds the response to a digest. The response has this table's digest, with as many checksums as the peer's
// digest. For each checksum that differs, it also lists the versions of the entries that the checksum covers.
func (r *Routes) Versions(theirs []uint64) wire.Versions {
	if len(theirs) == 0 {
		theirs = r.fold(1)
		theirs[0]++ // an empty digest must differ from every other digest
	}
	v := wire.Versions{Sums: r.fold(len(theirs))}
	for _, n := range r.under(r.differing(theirs, v.Sums)) {
		v.Versions = append(v.Versions, n.entry.Version())
	}
	return v
}

// Compare evaluates the response to a digest. The result named "newer" holds the entries that the peer lacks, as many
// as fit in one message. The result named "want" lists the nodes for which the peer has newer entries. Both results
// omit out-of-bounds versions. Set the needProofs argument if the peer rejects entries without proofs.
func (r *Routes) Compare(v *wire.Versions, needProofs bool, now int64) (newer []wire.Route, want []foci.NodeID) {
	if len(v.Sums) == 0 {
		return nil, nil
	}
	theirs := make(map[foci.NodeID]wire.RouteVersion, len(v.Versions))
	for _, e := range v.Versions {
		theirs[e.Node] = e
		if inBounds(e, now) && r.isNewer(e, now) {
			want = append(want, e.Node)
		}
	}
	for _, n := range r.under(r.differing(v.Sums, r.fold(len(v.Sums)))) {
		ours := n.entry.Version()
		known, ok := theirs[n.entry.Node]
		if inBounds(ours, now) && (!needProofs || r.Forwardable(&n.entry)) && (!ok || ours.Newer(known) || !inBounds(known, now)) {
			newer = append(newer, n.entry)
		}
	}
	return wire.FitRoutes(newer), want
}

// Answer returns the entries to send in response to q: the entries that the peer requested, and
// newer versions of the entries that the peer sent. The withProofs argument selects whether the entries
// carry proofs.
func (r *Routes) Answer(q *wire.Routes, withProofs bool) []wire.Route {
	var out []wire.Route
	if q.All {
		out = r.Entries()
	} else {
		for i := range q.Routes {
			if n := r.nodes[q.Routes[i].Node]; n != nil && n.entry.Newer(&q.Routes[i]) {
				out = append(out, n.entry)
			}
		}
		for _, id := range q.Want {
			if n := r.nodes[id]; n != nil {
				out = append(out, n.entry)
			}
		}
	}
	if withProofs {
		out = slices.DeleteFunc(out, func(e wire.Route) bool { return !r.Forwardable(&e) })
	} else {
		out = withoutProofs(out)
	}
	return wire.FitRoutes(out)
}

// Since compares the given digest with this table's digest. For each checksum that differs, it returns the entries that
// the checksum covers, without their proofs.
func (r *Routes) Since(sums []uint64) []wire.Route {
	if len(sums) == 0 {
		return wire.FitRoutes(withoutProofs(r.Entries()))
	}
	var out []wire.Route
	for _, n := range r.under(r.differing(sums, r.fold(len(sums)))) {
		out = append(out, n.entry)
	}
	return wire.FitRoutes(withoutProofs(out))
}
