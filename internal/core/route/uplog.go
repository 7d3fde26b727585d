package route

import "github.com/foci-store/foci"

// upLogSize is the number of recent link-up events that an UpLog keeps.
const upLogSize = 64

// UpLog numbers link-up events, so that a watching client can learn which links came up since
// its last request. The zero value is ready to use. It is not safe for concurrent use.
type UpLog struct {
	count uint64
	last  [upLogSize]foci.NodeID // last is a ring buffer indexed by event number.
}

// Add records that a link to a node came up.
func (u *UpLog) Add(id foci.NodeID) {
	u.last[u.count%upLogSize] = id
	u.count++
}

// Count returns the number of link-up events so far.
func (u *UpLog) Count() uint64 { return u.count }

// Since returns the nodes whose links came up after [UpLog.Count] returned the given count, as far
// as the log retains those events. It returns nil if the count is 0 or is ahead of the log, as a
// count from an earlier run can be.
func (u *UpLog) Since(count uint64) []foci.NodeID {
	if count == 0 || count > u.count {
		return nil
	}
	var out []foci.NodeID
	for n := max(count, u.count-min(u.count, upLogSize)); n < u.count; n++ {
		out = append(out, u.last[n%upLogSize])
	}
	return out
}
