package space

import (
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A backup program must write a lock file before it can restore or delete anything. A full disk therefore has an allowance
// for small objects:
//
//  1. The allowance counts the bytes that small objects have taken since the disk became full. A threshold of free space
//     would not work, because the index and the copies of large records also use the reserve.
//  2. Each write may take only a fraction of the remaining allowance, so a flood of small objects leaves room for smaller ones.
//  3. A restart renews the allowance. Even so, half of the reserve always stays free for deletions.
const (
	allowanceShare = 16 // The allowance is the reserve divided by allowanceShare.
	writeShare     = 64 // One write may take the remaining allowance divided by writeShare.
	// writeOverhead is the estimated size of a write's rows in the index, and of its lock record.
	writeOverhead = 1 << 10
)

// FitsAllowance reports whether the write s, which takes the given bytes, may use the allowance for small objects. The
// free argument is the disk's free space, including the reserve. s is nil for a control record or a copy.
func (d *Disk) FitsAllowance(s *wire.Store, bytes, free int64) bool {
	left := d.Reserve()/allowanceShare - d.pool.spent.Load()
	return s != nil && isWholeObject(s) && bytes+writeOverhead <= left/writeShare && free-bytes >= d.Reserve()/2
}

// SpendAllowance counts a write for which [Disk.FitsAllowance] is true.
func (d *Disk) SpendAllowance(bytes int64) { d.pool.spent.Add(bytes + writeOverhead) }

// isWholeObject reports whether a record holds all content of a client's write. The small records of a large upload, and
// those of repairs, would use up the allowance.
func isWholeObject(s *wire.Store) bool {
	r := &s.Record
	isNew := !s.Repair && !s.Inherited && s.Access == wire.AccessObject
	return isNew && r.Op != record.OpChunk && !r.Manifest && !rights.IsReserved(r.Name.Bucket)
}
