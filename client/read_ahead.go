package client

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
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
