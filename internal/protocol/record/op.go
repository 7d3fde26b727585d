package record

import "fmt"

// Op is what a transaction does to its object.
type Op uint8

// The operations. Chunk is a part of a large object: never listed. Void, Restore and
// Retract take an earlier version away and name it in a [Void]: Void an older one,
// Restore and Retract the current one, whose place they take. Swap and Clear are a put
// and a remove by compare-and-set, whose version is a ballot: see [Lineage]. FencedSwap and
// FencedClear are the same of an object that has seen a [Fence], StrictSwap and StrictClear if that is
// one of its own name: see [Op.IsStrict].
const (
	OpPut         Op = 1
	OpAppend      Op = 2
	OpRemove      Op = 3
	OpChunk       Op = 4
	OpVoid        Op = 5
	OpRestore     Op = 6  // like a put
	OpRetract     Op = 7  // like a remove
	OpSwap        Op = 8  // like a put
	OpClear       Op = 9  // like a remove
	OpFencedSwap  Op = 10 // like a swap
	OpFencedClear Op = 11 // like a clear
	OpStrictSwap  Op = 12 // like a fenced swap
	OpStrictClear Op = 13 // like a fenced clear
)

var opNames = map[Op]string{
	OpPut: "put", OpAppend: "append", OpRemove: "remove", OpChunk: "chunk",
	OpVoid: "void", OpRestore: "restore", OpRetract: "retract",
	OpSwap: "swap", OpClear: "clear", OpFencedSwap: "fenced swap", OpFencedClear: "fenced clear",
	OpStrictSwap: "strict swap", OpStrictClear: "strict clear",
}

// String is the name used in output.
func (o Op) String() string {
	if n, ok := opNames[o]; ok {
		return n
	}
	return fmt.Sprintf("operation %d", uint8(o))
}

// MarshalText makes operations readable in JSON.
func (o Op) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// IsBase reports whether the operation replaces everything before it.
func (o Op) IsBase() bool {
	return o == OpPut || o == OpRemove || o == OpChunk || o == OpRestore || o == OpRetract || o.IsBallot()
}

// IsTombstone reports whether the operation leaves the object without content.
func (o Op) IsTombstone() bool {
	return o == OpRemove || o == OpRetract || o == OpClear || o == OpFencedClear || o == OpStrictClear
}

// IsBallot reports whether the version of the transaction is a ballot of compare-and-set.
func (o Op) IsBallot() bool { return o >= OpSwap && o <= OpStrictClear }

// IsFenced reports whether the record has the fencing tokens that the object has seen. Such a
// record is followed by others of compare-and-set alone, and as a tombstone it is kept for
// ever, so that no token is forgotten.
func (o Op) IsFenced() bool { return o >= OpFencedSwap && o <= OpStrictClear }

// IsStrict reports whether the object is changed by compare-and-set alone: appends above the record are refused, too.
// So a client that has changed it needs no new promises for its next change.
func (o Op) IsStrict() bool { return o == OpStrictSwap || o == OpStrictClear }

// Voids reports whether the operation takes an earlier version away. Such a record
// must be kept while a replica in any group may hold an older record of the object:
// without it reads by version would show what it took away.
func (o Op) Voids() bool { return o == OpVoid || o == OpRestore || o == OpRetract }

// Valid reports whether the operation is known.
func (o Op) Valid() bool { return o >= OpPut && o <= OpStrictClear }
