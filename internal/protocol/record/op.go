package record

import "fmt"

// Op is what a transaction does to its object.
type Op uint8

// The operations. Besides put, append and remove there are:
//
//   - Chunk, which stores part of a large object and is never listed.
//   - Void, Restore and Retract, which delete the version named in a [Void].
//     Void deletes an older version. Restore and Retract delete the current
//     version and take its place.
//   - Swap and Clear, a put and a remove by compare-and-set. Their version is a
//     ballot; see [Lineage].
//   - FencedSwap and FencedClear, which are Swap and Clear for an object that has seen a [Fence].
//   - StrictSwap and StrictClear, which are FencedSwap and FencedClear for an object that has the same name as the
//     fence's lock; see [Op.IsStrict].
//   - Version, Marker, Empty and FencedEmpty, the compare-and-set records of a
//     versioned object; see [VersionHeader].
//   - Keep and Erase, which state facts about versions; see [Keep] and [Erasure].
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
	OpVersion     Op = 14 // a version with content
	OpMarker      Op = 15 // a delete marker
	OpEmpty       Op = 16 // the object has no version
	OpFencedEmpty Op = 17 // the object has no version, but has fencing tokens
	OpKeep        Op = 18
	OpErase       Op = 19
)

var opNames = map[Op]string{
	OpPut: "put", OpAppend: "append", OpRemove: "remove", OpChunk: "chunk",
	OpVoid: "void", OpRestore: "restore", OpRetract: "retract",
	OpSwap: "swap", OpClear: "clear", OpFencedSwap: "fenced swap", OpFencedClear: "fenced clear",
	OpStrictSwap: "strict swap", OpStrictClear: "strict clear",
	OpVersion: "version", OpMarker: "delete marker", OpEmpty: "empty", OpFencedEmpty: "fenced empty", OpKeep: "keep", OpErase: "erase",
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
	return o == OpRemove || o == OpRetract || o == OpClear || o == OpFencedClear || o == OpStrictClear || o.IsVersioned() && o != OpVersion
}

// IsBallot reports whether the transaction's version is a compare-and-set ballot.
func (o Op) IsBallot() bool { return o >= OpSwap && o <= OpFencedEmpty }

// IsFenced reports whether the record carries the object's fencing tokens. Only
// a compare-and-set record may replace such a record. A fenced tombstone is
// kept forever, so that no token is lost. Versioned records count as fenced
// even if they have no tokens.
func (o Op) IsFenced() bool { return o >= OpFencedSwap && o <= OpFencedEmpty }

// IsStrict reports whether the object can be changed only by compare-and-set,
// which also rules out appends. The client that made the last change can
// therefore skip the prepare phase for its next change.
func (o Op) IsStrict() bool { return o >= OpStrictSwap && o <= OpFencedEmpty }

// IsVersioned reports whether the record is a base of a versioned object, and has a
// [VersionHeader].
func (o Op) IsVersioned() bool { return o >= OpVersion && o <= OpFencedEmpty }

// HoldsVersion reports whether the record is a version with content or a delete marker.
func (o Op) HoldsVersion() bool { return o == OpVersion || o == OpMarker }

// IsFact reports whether the record is a [Keep] or an [Erasure].
func (o Op) IsFact() bool { return o == OpKeep || o == OpErase }

// IsAnnotation reports whether the record only describes other records: it is neither a base nor
// content.
func (o Op) IsAnnotation() bool { return o == OpVoid || o.IsFact() }

// IsReplicatedHistory reports whether repair, range transfer and backup must copy the record even
// when it is older than the object's base.
func (o Op) IsReplicatedHistory() bool { return o.Voids() || o.IsVersioned() || o.IsFact() }

// Voids reports whether the operation deletes an earlier version. Such a record
// must be kept while a replica in any group may hold an older record of the
// object. Otherwise a read by version could return the deleted version.
func (o Op) Voids() bool { return o == OpVoid || o == OpRestore || o == OpRetract }

// Valid reports whether the operation is known.
func (o Op) Valid() bool { return o >= OpPut && o <= OpErase }
