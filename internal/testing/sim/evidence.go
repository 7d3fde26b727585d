package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// needsEvidence reports whether a request was refused only because its timestamp is ahead of the
// node's clock. The node can still accept the request if another owner provides evidence, which
// means that the owner already holds such a timestamp.
func (n *node) needsEvidence(e version.Evidence, err error) bool {
	return err != nil && foci.KindOf(err) == foci.ClockAhead && e == version.Evidence{} && n.mutant != OwnersNotAsked && (len(n.layouts[n.epoch].set) > 1 || !n.versioned && !n.regroups)
}

// inquire looks for evidence for the timestamp of a record or ballot that is ahead of the node's clock. It asks the
// object's other owners whether any of them holds a timestamp at least as high, using the node's own layout and
// channels. If an owner holds such a timestamp, the node handles the request again with that evidence.
func (n *node) inquire(m wire.Aimed, timestamp int64, reply func(quorum.Answer), then func(version.Evidence)) {
	n.Inquiries++
	incarnation, epoch, ended := n.incarnation, n.epoch, false
	set := n.layouts[epoch].set
	id, own, owners := m.About(), m.Aim().Group, len(set)-1
	if p, ok := m.(*wire.Prepare); ok && p.Anchor != "" {
		id, own, owners = objectID(p.Anchor), 0, len(set)
		n.Anchored++
	}
	q := object.NewInquiry(timestamp, owners)
	requester := n.hints.client
	requester.adopt(epoch)
	for _, g := range set {
		if g == own {
			continue
		}
		query := &wire.Query{Target: wire.Target{Epoch: epoch, Group: g}, ID: id}
		request := quorum.NewSingle(g, query)
		requester.runAmong(request, n.Now+inquiryTimeout, nil, func() {
			a := request.Result()
			q.Answer(seenOf(&a, epoch))
			if ended || !q.Done() || !n.up || n.incarnation != incarnation {
				return
			}
			ended = true
			n.finishInquiry(m, &q, reply, then)
		})
	}
}

const inquiryTimeout = time.Second

// seenOf returns the newest version in an owner's response, or nil if the response is
// unusable.
func seenOf(a *quorum.Answer, e foci.Epoch) *foci.Version {
	if r, ok := a.Msg.(*wire.QueryReply); ok && a.Err == nil && r.Epoch == e {
		seen := r.Seen()
		return &seen
	}
	return nil
}

// finishInquiry handles a request after its inquiry. The layout may have changed meanwhile,
// and this node may have to reject the request as stale.
func (n *node) finishInquiry(m wire.Aimed, q *object.Inquiry, reply func(quorum.Answer), then func(version.Evidence)) {
	held, err := q.Result(n.wall())
	if err == nil {
		err = n.refusal(m.Aim(), m.About())
	}
	if err != nil {
		reply(quorum.Answer{Err: err})
		return
	}
	n.Vouched++
	then(version.Evidence{Held: held})
}

// pingBound is the uncertainty with which pings measure a peer's clock.
const pingBound = 10 * time.Millisecond

// clockSkew returns an error if the node's clock differs from the clocks of most owners, which
// takes the node out of quorum. Only connected owners are compared. Most runs disable this
// check, so that nodes with wrong clocks take part in quorums.
func (n *node) clockSkew(m codec.Message) error {
	switch m.(type) {
	case *wire.Query, *wire.Have, *wire.Store, *wire.Prepare:
	default:
		return nil
	}
	if !n.detectsSkew || !m.(wire.Aimed).Aim().Backend.IsZero() { // range transfers do not count toward a quorum
		return nil
	}
	var others []version.Offset
	owners := n.layouts[n.epoch].storingNodes()
	for _, o := range n.nodes {
		if o != n && slices.Contains(owners, o.at) && n.proc.Link(o.at).IsUp() {
			others = append(others, version.Offset{By: time.Duration(o.wall() - n.wall()), Bound: pingBound})
		}
	}
	a, clockSkew := version.Watch(others, len(owners))
	if !clockSkew {
		return nil
	}
	n.ClockSkewed++
	return a.Err()
}
