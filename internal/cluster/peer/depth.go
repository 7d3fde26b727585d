package peer

import (
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/core/txn"
)

// A hard disk needs a deep queue, which makes batches larger at the same cost in seeks and flushes. A node therefore
// allows extra chunks in flight for transfers that wait for its own disks.
// See docs/adr/0173-a-node-keeps-its-disks-busy.md.

const (
	// chunksPerDisk gives a disk two full batches of shards: one that is being written, and the next.
	chunksPerDisk = 7
	maxLoans      = 28
	// remoteLoans limits how many of these extra chunks, which are called loans, may cross the network. The limit
	// equals one send window, because any further chunks would only wait to be sent.
	remoteLoans = txn.DefaultWindow / foci.MaxPayload
	// chunkMemory is the memory of one chunk and its shards.
	chunkMemory = 3 * foci.MaxPayload
)

// loanLimit returns how many chunks each [Loans] may lend with the memory of this process.
func loanLimit() int64 { return min(memory.Size(0, 2*maxLoans), maxLoans) }

// LoanBytes returns the memory that the borrowed chunks of uploads can hold.
func LoanBytes() int64 { return loanLimit() * chunkMemory }

// Loans counts the extra chunks that transfers have borrowed, which are the chunks in flight beyond each transfer's own
// window. It is safe for concurrent use.
type Loans struct {
	peer *Peer
	lent atomic.Int64
}

// UploadLoans returns the loans of all uploads of this process.
func (p *Peer) UploadLoans() *Loans { return &p.uploadLoans }

// DownloadLoans returns the loans of all downloads of this process.
func (p *Peer) DownloadLoans() *Loans { return &p.downloadLoans }

// Limit returns how many chunks may be lent at a time. The limit grows with the number of local disks, and shrinks as the
// share of disks on other nodes grows. The limit is zero for a process without disks.
func (s *Loans) Limit() int {
	l := s.peer.Layout()
	if l == nil || s.peer.cfg.Mesh.Role != foci.RoleData {
		return 0
	}
	var local, remote int64
	for i := range l.Backends {
		switch b := &l.Backends[i]; {
		case b.IsExtra():
		case b.Node == s.peer.cfg.Mesh.Node:
			local++
		default:
			remote++
		}
	}
	return int(min(loansFor(local, remote), loanLimit()))
}

// loansFor returns how many chunks a node may lend, given the numbers of local disks and of disks on other nodes.
func loansFor(local, remote int64) int64 {
	if remote == 0 {
		return local * chunksPerDisk
	}
	return min(local*chunksPerDisk, remoteLoans*local/remote)
}

// IsDeep reports whether the loans can give a disk two full batches.
func (s *Loans) IsDeep() bool { return s.Limit() >= chunksPerDisk }

// extraWindow returns the size of the shards of all chunks that uploads may borrow.
func (p *Peer) extraWindow() int64 {
	return int64(p.uploadLoans.Limit()) * (chunkMemory - foci.MaxPayload)
}

// Take borrows one chunk, and reports whether one was available.
func (s *Loans) Take() bool {
	if s.lent.Add(1) <= int64(s.Limit()) {
		return true
	}
	s.Return(1)
	return false
}

// Lent returns the number of borrowed chunks.
func (s *Loans) Lent() int { return int(s.lent.Load()) }

// Return ends the loans of n chunks.
func (s *Loans) Return(n int) { s.lent.Add(-int64(n)) }
