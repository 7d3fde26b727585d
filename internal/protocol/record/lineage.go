package record

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Lineage says what a record of compare-and-set ([Op.IsBallot]) stands for, and which
// transactions took effect before it. The record's metadata begins with it. So the writer
// of a transaction that was outbid can find out whether it took effect.
type Lineage struct {
	// Of is the content that the record has confirmed under a new ballot; zero: the
	// record is a change of its own.
	Of State
	// Since: all transactions that took effect, and are newer than this, are in Done.
	Since foci.Version
	// Blind is the newest put or remove without a condition that took effect.
	Blind foci.Version
	Done  []foci.Version // the newest last
	// Fences are the tokens that the object has seen. A record has some if and only if its
	// operation [Op.IsFenced]. At most [MaxFences].
	Fences Fences
}

// State identifies the content of an object. It stays the same when that content is
// confirmed under a new ballot.
type State struct {
	Newest  foci.Version // of the transactions that make it up; zero: there are none
	Sum     Hash         // of all of them, as in a [Vote]
	Several bool         // there are appends: then Newest alone does not identify it
}

// Same reports whether both are the same content.
func (s *State) Same(o *State) bool {
	if s.Several || o.Several {
		return s.Sum == o.Sum
	}
	return s.Newest == o.Newest
}

// MaxDone is how many transactions a lineage lists: a writer that was outbid and comes back
// after more than these does not learn whether its own took effect.
const MaxDone = 16

const (
	lineageFixed  = 1 + 16 + 16 + 16 + 16
	lineageCount  = MaxDone<<1 - 1 // of the first byte: how many are in Done
	lineageOfMany = 1 << 7         // of the first byte: Of.Several
	lineageFences = 5              // of the first byte, from this bit on: how many fences, two bits
)

// lineageSize is the length of the lineage that metadata begins with.
func lineageSize(meta []byte) int {
	if len(meta) == 0 {
		return 0
	}
	return lineageFixed + 16*int(meta[0]&lineageCount) + fenceSize*int(meta[0]>>lineageFences&MaxFences)
}

// Append encodes.
func (l *Lineage) Append(b []byte) []byte {
	first := uint8(len(l.Done) | len(l.Fences)<<lineageFences)
	if l.Of.Several {
		first |= lineageOfMany
	}
	b = codec.AppendVersion(append(b, first), l.Of.Newest)
	b = codec.AppendVersion(append(b, l.Of.Sum[:]...), l.Since)
	b = codec.AppendVersion(b, l.Blind)
	for _, v := range l.Done {
		b = codec.AppendVersion(b, v)
	}
	return l.Fences.Append(b)
}

// Decode decodes.
func (l *Lineage) Decode(r *codec.Reader) {
	first := r.U8()
	l.Of.Several = first&lineageOfMany != 0
	l.Of.Newest = r.Version()
	r.Fixed(l.Of.Sum[:])
	l.Since, l.Blind = r.Version(), r.Version()
	n := int(first & lineageCount)
	if n > MaxDone {
		r.Fail()
		return
	}
	l.Done = make([]foci.Version, n)
	for i := range l.Done {
		l.Done[i] = r.Version()
	}
	l.Fences = decodeFences(r, int(first>>lineageFences&MaxFences))
}

// Add notes that a transaction has taken effect.
func (l *Lineage) Add(v foci.Version) {
	at, found := slices.BinarySearchFunc(l.Done, v, foci.Version.Compare)
	if found || !l.Since.Less(v) {
		return
	}
	l.Done = slices.Insert(l.Done, at, v)
	if len(l.Done) > MaxDone {
		l.Since, l.Done = l.Done[0], l.Done[1:]
	}
}

// LineageOf reads the lineage that metadata begins with.
func LineageOf(meta []byte) (l Lineage, err error) {
	err = codec.Unmarshal(meta[:min(len(meta), lineageSize(meta))], &l)
	return l, err
}

// Op is the operation of a record of compare-and-set with this lineage, of the object of a name.
func (l *Lineage) Op(tombstone bool, n foci.Name) Op {
	op := OpSwap
	switch {
	case len(l.Fences) == 0:
	case l.Fences.Of(LockIDOf(n.String())) > 0:
		op = OpStrictSwap
	default:
		op = OpFencedSwap
	}
	if tombstone {
		op++
	}
	return op
}

// checkLineage reports a record of compare-and-set that does not say what it stands for.
func (c *Record) checkLineage() error {
	if !c.Op.IsBallot() {
		return nil
	}
	l, err := LineageOf(c.Meta)
	switch {
	case err != nil, len(l.Fences) > 0 != c.Op.IsFenced():
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v of %d bytes of metadata does not say what it stands for", c.Version, c.Name, c.Op, len(c.Meta))
	case c.Op.IsTombstone() && (c.Length != 0 || c.Manifest):
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v carries no payload", c.Version, c.Name, c.Op)
	}
	return nil
}
