package fusefs

import (
	"math/bits"
	"sync"
	"syscall"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The node ID of an inode in a snapshot is also its st_ino. It must differ from the IDs of the live inode and of the
// inode in other snapshots, or programs such as cp and diff treat them as one file. File handles contain the ID, so it
// should also be the same in every mount.
//
// A snapshot's generation and an inode number together do not always fit into 64 bits. However, they consist of
// counters that are usually small. A packed ID stores the bit lengths of the generation and the session, and omits the
// leading 1 bit of each:
//
//	1 | length of generation | length of session | page counter | session | generation | position in the page
//
// If the three counters need more than 48 bits, the mount instead assigns sequence numbers to the snapshots and to the
// ranges of inode numbers that it has seen. The resulting numbered ID is valid only until the unmount. A later mount
// may give the ID to another inode, but the generation in a file handle distinguishes the two inodes.
//
//	1 | 00000 | number of the snapshot | number of the range | position in the range
//
// A range holds 1,024 pages of one session, so the tables stay small and need no reference counts.
const (
	lengthBits  = 5
	counterBits = 46
	inPageBits  = 7

	snapshotBits = 18
	rangeBits    = 23
	positionBits = 17

	// snapshotsDirID is the ID of .snapshots. All live IDs are lower, and the IDs in snapshots are higher.
	snapshotsDirID uint64 = 1 << 63
	// firstPackedID is higher than all numbered IDs.
	firstPackedID = snapshotsDirID | 1<<(snapshotBits+rangeBits+positionBits)
)

// inSnapshots reports whether a node is .snapshots or is below that directory.
func inSnapshots(nodeID uint64) bool { return nodeID >= snapshotsDirID }

// snapshotNode is an inode in a snapshot.
type snapshotNode struct {
	snapshot fsformat.Generation
	ino      mount.Ino
}

// numbering gives values consecutive numbers from 1. The zero value is empty.
type numbering[T comparable] struct {
	numbers map[T]uint64
	values  []T
}

// number returns the number of a value, or 0 if all numbers with that many bits are taken. The highest number stays
// unused.
func (n *numbering[T]) number(value T, width int) uint64 {
	if n.numbers == nil {
		n.numbers = map[T]uint64{}
	}
	if n.numbers[value] == 0 && len(n.values) < 1<<width-2 {
		n.values = append(n.values, value)
		n.numbers[value] = uint64(len(n.values))
	}
	return n.numbers[value]
}

// snapshotIDs translates between inodes in snapshots and node IDs. The zero value is ready to use.
type snapshotIDs struct {
	base fsformat.SessionID // base is subtracted from session IDs, to keep them small.

	mu        sync.Mutex
	snapshots numbering[fsformat.Generation]
	ranges    numbering[mount.Ino]
}

func (t *snapshotIDs) id(n snapshotNode) (uint64, error) {
	if id, fits := t.pack(n); fits {
		return id, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s, r := t.snapshots.number(n.snapshot, snapshotBits), t.ranges.number(n.ino>>positionBits, rangeBits)
	if s == 0 || r == 0 {
		return 0, syscall.EOVERFLOW
	}
	return snapshotsDirID | (s<<rangeBits|r)<<positionBits | uint64(n.ino)%(1<<positionBits), nil
}

// node is the inverse of id. It fails with ESTALE for other IDs.
func (t *snapshotIDs) node(id uint64) (snapshotNode, error) {
	if id >= firstPackedID {
		return t.unpack(id)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s, r := (id-snapshotsDirID)>>(rangeBits+positionBits), id>>positionBits%(1<<rangeBits)
	if s-1 >= uint64(len(t.snapshots.values)) || r-1 >= uint64(len(t.ranges.values)) {
		return snapshotNode{}, mount.ESTALE
	}
	n := snapshotNode{t.snapshots.values[s-1], t.ranges.values[r-1]<<positionBits | mount.Ino(id%(1<<positionBits))}
	if _, fits := t.pack(n); fits {
		return snapshotNode{}, mount.ESTALE
	}
	return n, nil
}

// pack returns the packed ID of an inode, if the inode has one.
func (t *snapshotIDs) pack(n snapshotNode) (id uint64, fits bool) {
	page := n.ino.Page().Num
	session := (page>>32 - uint64(t.base)) & uint64(fsformat.MaxSession)
	counters, lengths, width := page%(1<<32), uint64(0), bits.Len32(uint32(page))
	for i, value := range [...]uint64{session, uint64(n.snapshot)} {
		length := bits.Len64(value)
		if length >= 1<<lengthBits-1 { // go-fuse reserves the highest node ID.
			return 0, false
		}
		kept := max(length-1, 0)
		counters = counters<<kept | value%(1<<kept)
		lengths |= uint64(length) << (i * lengthBits)
		width += kept
	}
	id = snapshotsDirID | (lengths<<counterBits|counters)<<inPageBits | uint64(n.ino)%(1<<inPageBits)
	return id, width <= counterBits
}

// unpack is the inverse of pack.
func (t *snapshotIDs) unpack(id uint64) (snapshotNode, error) {
	counters, lengths := id>>inPageBits%(1<<counterBits), id>>(inPageBits+counterBits)
	take := func(length uint64) uint64 {
		if length == 0 {
			return 0
		}
		leadingOne := uint64(1) << (length - 1)
		value := leadingOne | counters%leadingOne
		counters /= leadingOne
		return value
	}
	snapshot := fsformat.Generation(take(lengths >> lengthBits % (1 << lengthBits)))
	session := (fsformat.SessionID(take(lengths%(1<<lengthBits))) + t.base) & fsformat.MaxSession
	n := snapshotNode{snapshot, mount.Ino(fsformat.PageNumber(session, uint32(counters))<<inPageBits | id%(1<<inPageBits))}
	if packed, fits := t.pack(n); !fits || packed != id {
		return snapshotNode{}, mount.ESTALE
	}
	return n, nil
}
