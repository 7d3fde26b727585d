package rights

import (
	"testing"

	"pgregory.net/rapid"
)

func TestSetOperationsAgreeWithAllows(t *testing.T) {
	generate := rapid.Custom(func(t *rapid.T) Rights {
		r := Rights{all: Op(rapid.IntRange(0, 7).Draw(t, "all"))}
		for _, name := range []string{"aaa", "bbb", "foci.s3"} {
			if ops := Op(rapid.IntRange(0, 3).Draw(t, name)); ops != 0 {
				r.buckets = append(r.buckets, bucket{name, ops})
			}
		}
		return r
	})
	rapid.Check(t, func(t *rapid.T) {
		a, b := generate.Draw(t, "a"), generate.Draw(t, "b")
		both, err := Parse(a.Intersect(b).String())
		if err != nil {
			t.Fatal(err)
		}
		covers := true
		for _, name := range []string{"", "aaa", "bbb", "other", "foci.s3"} {
			for _, op := range []Op{Read, Write, Admin} {
				inA, inB := a.Allows(op, name), b.Allows(op, name)
				if both.Allows(op, name) != (inA && inB) || a.Union(b).Allows(op, name) != (inA || inB) {
					t.Fatalf("operation %d on %q: %q and %q have the intersection %q and the union %q", op, name, a, b, both, a.Union(b))
				}
				covers = covers && (inA || !inB)
			}
		}
		if a.Covers(b) != covers {
			t.Fatalf("%q covers %q: got %v", a, b, !covers)
		}
	})
}
