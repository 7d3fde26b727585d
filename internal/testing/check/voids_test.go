package check

import (
	"testing"

	"github.com/foci-store/foci"
)

// ofVersion gives an operation its version, or the one that it is of.
func ofVersion(v int64, o Op) Op {
	o.Version = foci.Version{Time: v, Nonce: 1}
	if o.Action == Void || o.Action == GetVersion {
		o.Of, o.Version = o.Version, foci.Version{}
	}
	return o
}

func voided(call, ret int64, stored, taken []string) Op {
	return Op{Key: "k", Action: Void, Call: call, Return: ret, Stored: stored, Taken: taken}
}

func gotVersion(call, ret int64, read ...string) Op {
	return Op{Key: "k", Action: GetVersion, Call: call, Return: ret, Read: read, Missing: read == nil}
}

func TestVoids(t *testing.T) {
	p1, p2, a := ofVersion(1, put(0, 1, "p1")), ofVersion(2, put(2, 3, "p2")), ofVersion(3, appended(4, 5, "a"))
	replaced := ofVersion(2, voided(6, 7, []string{"p1"}, []string{"p2", "a"}))
	for _, c := range []struct {
		name   string
		h      []Op
		broken bool
	}{
		{"what it took is not seen", []Op{p1, p2, a, replaced, got(8, 9, "p1")}, false},
		{"an append joins the put before", []Op{p1, p2, a, replaced, got(8, 9, "p1", "a")}, true},
		{"seen while it was under way", []Op{p1, p2, a, replaced, got(6, 9, "p2", "a")}, false},
		{"seen after a void that failed", []Op{p1, p2, failed(replaced), got(8, 9, "p2")}, false},
		{"stored again by another one meanwhile", []Op{p1, p2, replaced, voided(5, 9, []string{"p2"}, nil), got(10, 11, "p2")}, false},
		{"stored again by one before", []Op{p1, p2, voided(4, 5, []string{"p2"}, nil), replaced, got(10, 11, "p2")}, true},
		{"a void version is missing", []Op{p1, p2, replaced, ofVersion(2, gotVersion(8, 9))}, false},
		{"a void version is found", []Op{p1, p2, replaced, ofVersion(2, gotVersion(8, 9, "p2"))}, true},
		{"its append is found", []Op{p1, p2, a, replaced, ofVersion(3, gotVersion(8, 9, "p2", "a"))}, true},
		{"found while it was under way", []Op{p1, p2, replaced, ofVersion(2, gotVersion(6, 9, "p2"))}, false},
		{"the other version stays", []Op{p1, p2, replaced, ofVersion(1, gotVersion(8, 9, "p1"))}, false},
		{"the other version is missing", []Op{p1, p2, replaced, ofVersion(1, gotVersion(8, 9))}, true},
		{"missing after a void of unknown outcome", []Op{p1, p2, unknown(replaced), ofVersion(2, gotVersion(8, 9))}, false},
		{"missing before the void", []Op{p1, p2, replaced, ofVersion(2, gotVersion(4, 5))}, true},
		{"other content", []Op{p1, p2, ofVersion(1, gotVersion(8, 9, "p2"))}, true},
		{"destroyed", []Op{ofVersion(1000, put(0, 1, "p1")), ofVersion(1000, gotVersion(8, 9))}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			destroyed := func(_ string, v foci.Version) bool { return v.Time == 1000 }
			expect(t, Voids(c.h, destroyed), map[bool]string{true: "V"}[c.broken])
		})
	}
}

// TestVoidIsAWrite: for the register, and for appends, a void of the current content is a
// put of what took its place.
func TestVoidIsAWrite(t *testing.T) {
	h := []Op{put(0, 1, "a"), appended(2, 3, "b"), voided(4, 5, []string{"c"}, nil), put(-2, -1, "c"), got(6, 7, "c")}
	expect(t, Appends(h), "")
	expect(t, Register(h, 1e9), "")
	h[2].Stored = nil
	expect(t, Appends(h), "P1a")
	expect(t, Register(h, 1e9), "P1")
}
