package record

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Lineage is the history that a compare-and-set (CAS) record carries at the start of its metadata; see [Op.IsBallot].
// It identifies the record's content and the transactions that took effect before it. A writer that lost to a higher
// ballot uses the lineage to learn whether its transaction took effect.
type Lineage struct {
	// Of identifies the existing content if the record is a confirmation, which stores that content again under a new
	// ballot. The field is zero if the record is a new change.
	Of State
	// Since says how far back the list in the Done field reaches. That list has every transaction that took effect and
	// is newer than this version.
	Since foci.Version
	// Blind is the newest unconditional put or remove that took effect. A record that is stored directly as a
	// noncurrent version has no history, and uses the field differently. If such a record only changes a version's
	// metadata, Blind is that version's previous record. If it stores content, Blind is zero.
	Blind foci.Version
	Done  []foci.Version // transactions that took effect, oldest first
	// Fences holds the tokens that the object has seen, at most [MaxFences]. It is
	// non-empty exactly if the operation satisfies [Op.IsFenced].
	Fences Fences
}

// State identifies the content of an object. It stays the same when that content is
// confirmed under a new ballot.
type State struct {
	Newest  foci.Version // the content's newest transaction; zero if there is none
	Sum     Hash         // sum of the content's transactions, as in a [ReplicaState]
	Several bool         // the content has appends, so Newest alone does not identify it
}

// Same reports whether the two states identify the same content.
func (s *State) Same(o *State) bool {
	if s.Several || o.Several {
		return s.Sum == o.Sum
	}
	return s.Newest == o.Newest
}

// MaxDone is the maximum number of transactions in a lineage. A writer that
// lost to a higher ballot cannot learn its outcome once more transactions than
// this have followed.
const MaxDone = 16

const (
	lineageFixed  = 1 + 16 + 16 + 16 + 16
	lineageCount  = MaxDone<<1 - 1 // mask in the first byte: len(Done)
	lineageOfMany = 1 << 7         // flag in the first byte: Of.Several
	lineageFences = 5              // shift in the first byte: len(Fences), two bits
)

// lineageSize returns the length of the lineage at the start of meta.
func lineageSize(meta []byte) int {
	if len(meta) == 0 {
		return 0
	}
	return lineageFixed + 16*int(meta[0]&lineageCount) + fenceSize*int(meta[0]>>lineageFences&MaxFences)
}

// Append appends the binary encoding to b.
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

// Decode reads the encoding that Append writes.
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

// LineageOf decodes the lineage at the start of meta.
func LineageOf(meta []byte) (l Lineage, err error) {
	err = codec.Unmarshal(meta[:min(len(meta), lineageSize(meta))], &l)
	return l, err
}

// Op returns the operation for a compare-and-set record that has this lineage and belongs to the
// named object.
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

// checkLineage validates the lineage and payload of a compare-and-set record.
func (c *Record) checkLineage() error {
	if !c.Op.IsBallot() {
		return nil
	}
	l, err := LineageOf(c.Meta)
	switch {
	case err != nil, !c.Op.HoldsVersion() && len(l.Fences) > 0 != (c.Op.IsFenced() && c.Op != OpEmpty):
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v has invalid compare-and-set metadata (%d bytes)", c.Version, c.Name, c.Op, len(c.Meta))
	case c.Op.IsTombstone() && (c.Length != 0 || c.Manifest):
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v must not have a payload", c.Version, c.Name, c.Op)
	}
	return nil
}
