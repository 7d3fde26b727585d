package feed

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Cursor is the durable state of a [Follower].
type Cursor struct {
	// Through is the last [Batch.Through]. It is zero until the feed has started.
	Through int64
	// Visible is the number of replicas that had to hold a record so that every quorum would see it. The number applies
	// to the start of the feed.
	Visible uint8
	// Holders is like Visible, but applies to the time in Through.
	Holders uint8
	Groups  []GroupCursor
}

// GroupCursor is the state of one group. A group is drained when all its backends are drained in the same round.
type GroupCursor struct {
	Group foci.Group
	// Epoch is the last layout under which the follower had accounted for the group's former owners, or zero.
	Epoch      foci.Epoch
	Watermarks uint64 // Watermarks is the sum of the group's watermarks when the group was last drained.
	// Shrunk reports that some records may have gone unread since the group was last drained. Either a backend with
	// unread records has left the group, or a backend has missed the feed's start.
	Shrunk bool
	// Suspect reports that the group may have lost unread records, and that the other groups' logs have not made up for
	// the loss yet.
	Suspect  bool
	Backends []BackendCursor
}

// BackendCursor is the state of one backend.
type BackendCursor struct {
	Backend foci.BackendID
	Log     wire.LogCursor
	// Spent reports that the backend was drained while it owned no token range.
	Spent bool
}

const (
	cursorFormat = 1
	maxBackends  = 1 << 16 // maxBackends bounds the backends of one group in a cursor.
)

func (c *Cursor) clone() Cursor {
	next := *c
	next.Groups = slices.Clone(c.Groups)
	for i := range next.Groups {
		next.Groups[i].Backends = slices.Clone(c.Groups[i].Backends)
	}
	return next
}

// Append appends the binary encoding to b.
func (c *Cursor) Append(b []byte) []byte {
	b = append(codec.AppendU64(append(b, cursorFormat), uint64(c.Through)), c.Visible, c.Holders)
	b = codec.AppendU32(b, uint32(len(c.Groups)))
	for i := range c.Groups {
		g := &c.Groups[i]
		b = codec.AppendU64(codec.AppendU64(codec.AppendU32(b, uint32(g.Group)), uint64(g.Epoch)), g.Watermarks)
		b = codec.AppendU32(codec.AppendBool(codec.AppendBool(b, g.Shrunk), g.Suspect), uint32(len(g.Backends)))
		for j := range g.Backends {
			k := &g.Backends[j]
			b = codec.AppendBool(k.Log.Append(append(b, k.Backend[:]...)), k.Spent)
		}
	}
	return b
}

// Decode reads the encoding that Append writes for a feed that has started.
func (c *Cursor) Decode(r *codec.Reader) {
	format := r.U8()
	*c = Cursor{Through: r.I64(), Visible: r.U8(), Holders: r.U8()}
	if format != cursorFormat || c.Through <= 0 || c.Visible == 0 || c.Holders == 0 {
		r.Fail()
	}
	for range r.Count(foci.MaxGroups, 4+8+8+2+4) {
		g := GroupCursor{Group: foci.Group(r.U32()), Epoch: foci.Epoch(r.U64()), Watermarks: r.U64(), Shrunk: r.Bool(), Suspect: r.Bool()}
		for range r.Count(maxBackends, 16+16+8+8+1) {
			var k BackendCursor
			r.Fixed(k.Backend[:])
			k.Log.Decode(r)
			if k.Spent = r.Bool(); k.Log.Next == wire.LogEnd {
				r.Fail()
			}
			g.Backends = append(g.Backends, k)
		}
		c.Groups = append(c.Groups, g)
	}
}
