package fusefs

import (
	"sync"
	"syscall"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The node ID of an inode in a snapshot is also its st_ino. It must differ from the IDs of the live inode and of the
// inode in other snapshots, or programs such as cp and diff treat them as one file. A generation and an inode number
// do not fit into 64 bits, so the mount numbers the snapshots and the ranges of inode numbers that it has seen:
//
//	1 | number of the snapshot | number of the range | position in the range
//
// A range holds 1,024 pages of one session, so the tables stay small and need no reference counts.
const (
	snapshotBits = 22
	rangeBits    = 24
	positionBits = 17

	// snapshotsDirID is the ID of .snapshots. All live IDs are lower, and the IDs in snapshots are higher.
	snapshotsDirID uint64 = 1 << (snapshotBits + rangeBits + positionBits)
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
// unused, because go-fuse reserves the highest node ID.
func (n *numbering[T]) number(value T, bits int) uint64 {
	if n.numbers == nil {
		n.numbers = map[T]uint64{}
	}
	if n.numbers[value] == 0 && len(n.values) < 1<<bits-2 {
		n.values = append(n.values, value)
		n.numbers[value] = uint64(len(n.values))
	}
	return n.numbers[value]
}

// snapshotIDs translates between inodes in snapshots and node IDs. The zero value is ready to use.
type snapshotIDs struct {
	mu        sync.Mutex
	snapshots numbering[fsformat.Generation]
	ranges    numbering[mount.Ino]
}

func (t *snapshotIDs) id(n snapshotNode) (uint64, error) {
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
	t.mu.Lock()
	defer t.mu.Unlock()
	s, r := (id-snapshotsDirID)>>(rangeBits+positionBits), id>>positionBits%(1<<rangeBits)
	if s-1 >= uint64(len(t.snapshots.values)) || r-1 >= uint64(len(t.ranges.values)) {
		return snapshotNode{}, mount.ESTALE
	}
	return snapshotNode{t.snapshots.values[s-1], t.ranges.values[r-1]<<positionBits | mount.Ino(id%(1<<positionBits))}, nil
}
