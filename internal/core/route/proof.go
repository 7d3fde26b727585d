package route

import (
	"bytes"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// SignBy sets the function that signs this node's own entry, both immediately and after each change.
// The function must be fast, and returns an empty proof if it cannot sign. If the function is nil,
// entries have no proofs. A proof is a certificate and a signature over the entry.
func (r *Routes) SignBy(sign func(*wire.Route) wire.RouteProof) {
	r.sign = sign
	if me := r.nodes[r.self.Node]; me != nil {
		r.storeOwn(me.addrs)
	}
}

// storeOwn signs r.self and stores it as this node's entry.
func (r *Routes) storeOwn(addrs []Address) {
	r.self.Proof = wire.RouteProof{}
	if r.sign != nil {
		r.self.Proof = r.sign(&r.self)
	}
	r.put(&node{entry: r.self, addrs: addrs})
}

// Renew raises the version of this node's entry, so that it is signed and gossiped again. It
// returns false if that would need an out-of-bounds incarnation.
func (r *Routes) Renew(now int64) bool {
	return r.raise(r.self.Version(), r.nodes[r.self.Node].addrs, now)
}

// Unproved returns the entries whose proofs must be verified before [Routes.Merge]: for each
// node, the newest entry that would change the table. Each version of an entry is thus verified
// only once.
func (r *Routes) Unproved(entries []wire.Route, now int64) []wire.Route {
	newest := make(map[foci.NodeID]int, len(entries))
	var out []wire.Route
	for i := range entries {
		e := &entries[i]
		switch at, twice := newest[e.Node]; {
		case !inBounds(e.Version(), now), !r.changesTable(e, now):
		case !twice:
			newest[e.Node] = len(out)
			out = append(out, *e)
		case e.Newer(&out[at]):
			out[at] = *e
		}
	}
	return out
}

// changesTable reports whether merging an entry would change r.
func (r *Routes) changesTable(e *wire.Route, now int64) bool {
	if e.Node == r.self.Node && !e.Node.IsZero() {
		return !r.self.Newer(e) && !sameEntry(e, &r.self)
	}
	return r.isNewer(e.Version(), now)
}

// Forwardable reports whether members that verify proofs would accept an entry from this process. In a
// cluster with proofs, only the entry's own node may send the entry without a proof.
func (r *Routes) Forwardable(e *wire.Route) bool { return r.sign == nil || !e.Proof.IsZero() }

// cloneProof copies a proof out of its message.
func cloneProof(p wire.RouteProof) wire.RouteProof {
	return wire.RouteProof{Cert: bytes.Clone(p.Cert), Sig: bytes.Clone(p.Sig)}
}

// withoutProofs strips the proofs from entries for transport clients. Those clients need no proofs,
// because the nodes that they dial authenticate themselves.
func withoutProofs(entries []wire.Route) []wire.Route {
	for i := range entries {
		entries[i].Proof = wire.RouteProof{}
	}
	return entries
}
