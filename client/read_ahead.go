package client

import (
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// distantRTT is the round-trip time from which a replica counts as distant. A chunk needs two round trips
// besides its transfer: one for the request, and one for flow-control credit.
const distantRTT = 20 * time.Millisecond

// readAheadFor returns how many parts a download of an object fetches at a time.
func (c *Client) readAheadFor(n foci.Name) int {
	l, id := c.layout.Load(), foci.ObjectID(n)
	var rtts []time.Duration
	for _, g := range l.GroupsOf(n.Bucket) {
		var rtt time.Duration
		if _, node, ok := l.Owner(g, id); ok {
			if link := c.peer.Paths().Link(node); link != nil {
				rtt = link.RTT()
			}
		}
		rtts = append(rtts, rtt)
	}
	return widenReadAhead(c.readAhead, rtts)
}

// widenReadAhead adds one part if at least half of the replicas are distant. With one route table, a download
// then still fits into the four chunks that the S3 gateway reserves for it.
func widenReadAhead(parts int, rtts []time.Duration) int {
	slices.Sort(rtts)
	if len(rtts) > 0 && rtts[len(rtts)/2] >= distantRTT {
		return parts + 1
	}
	return parts
}

// maxBorrowedParts limits the extra read-ahead parts that one download may borrow. The value gives each of six disks
// about four shards to read.
const maxBorrowedParts = 12

// borrowedParts counts the parts that a download has borrowed. The nil value has none.
type borrowedParts struct {
	from  *peer.Loans
	parts atomic.Int64 // parts is atomic, because the cleanup of a reader that was not closed runs on another goroutine.
}

// borrow adds up to readAhead borrowed parts to the read-ahead, while loans are available.
func (c *content) borrow() {
	loans := c.s.client.peer.DownloadLoans()
	for range c.readAhead {
		if c.borrowed.count() == maxBorrowedParts || !loans.Take() {
			return
		}
		if c.borrowed == nil {
			c.borrowed = &borrowedParts{from: loans}
			runtime.AddCleanup(c, func(b *borrowedParts) { b.shrink(b.count()) }, c.borrowed)
		}
		c.borrowed.parts.Add(1)
	}
}

func (b *borrowedParts) count() int {
	if b == nil {
		return 0
	}
	return int(b.parts.Load())
}

func (b *borrowedParts) shrink(parts int) {
	if parts > 0 {
		b.parts.Add(-int64(parts))
		b.from.Return(parts)
	}
}
