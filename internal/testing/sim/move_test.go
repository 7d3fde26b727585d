package sim

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// TestLeftoversOfALostOwner: a backend copies a record from an old owner whose directory is
// lost before it gives the tombstone, too. The other owners have destroyed theirs. Seeds
// seldom find that: 18039 did.
func TestLeftoversOfALostOwner(t *testing.T) {
	for v, want := range map[Mutant]int{Correct: 0, UnionMerge: 1} {
		c := newCluster(1, v)
		c.heal()
		rec := record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1, Nonce: 1}}, ID: objectID(plain.keys[0]), Name: foci.Name{Bucket: bucket, Key: plain.keys[0]}}
		rec.Seal()
		tokenRange, to := rangeOf(rec.ID), c.nodes[c.groups]
		for _, n := range c.owners(tokenRange) {
			n.disk.watermark[tokenRange] = n.disk.watermark[tokenRange].Raise(rec.Version.Next())
		}
		c.apply(func(next *layout, e foci.Epoch) bool {
			next.moves = append(next.moves, move{tokenRange: tokenRange, group: 1, from: next.owners[tokenRange][1], to: to.at, began: e})
			return true
		})
		c.Run(func() bool { return to.movers[tokenRange] == nil })
		to.write(&pending{rec: rec})
		if err := c.drain(); err != nil {
			t.Fatal(err)
		}
		if got := len(to.disk.log(rec.ID).From(foci.Version{})); got != want {
			t.Errorf("%q: the new owner has %d records, want %d", v, got, want)
		}
	}
}
