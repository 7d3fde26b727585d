package node

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/core/access"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// query answers a version query: the replica's vote on an object, with the content
// when it is small and wanted.
func (n *Node) query(in *mesh.Incoming, m *wire.Query) {
	n.noteArrival(in, &m.Target)
	b := n.voter(in, &m.Target, &m.ID)
	if b == nil {
		return
	}
	defer n.holdChannel(in, b).end()
	vote, rec, err := lookUp(in, b, visible(in, b, &m.Scope, m.ID), m)
	if err != nil {
		in.Fail(err)
		return
	}
	reply := wire.QueryReply{Epoch: m.Epoch, Clock: n.cfg.Now(), Vote: vote, Promises: b.Promises(m.ID, &vote)}
	if m.Inline == 0 && m.Writes() && !access.MayRead(serve.Asker(in), &m.Scope, m.ID) {
		reply.Vote.Sum = record.Hash{} // it would confirm a guess of the content
	}
	var body []byte
	switch {
	case rec == nil:
	case m.For == wire.ForStat:
		reply.Stat, reply.Entry, reply.Meta = true, rec.Entry, rec.Meta
	case m.Inline > 0:
		reply.Inline, reply.Entry, reply.Meta, body = true, rec.Entry, rec.Meta, rec.Payload
	}
	in.Reply(reply.Append(make([]byte, 0, 160)), body)
}

// lookUp asks the store for what a query is for. The record is valid until in is answered.
func lookUp(in *mesh.Incoming, b *store.Backend, id foci.ID, m *wire.Query) (vote record.Vote, rec *record.Record, err error) {
	switch {
	case m.For == wire.ForStat:
		return b.Stat(id)
	case m.Writes():
		vote, err = b.Vote(id)
		return vote, nil, err
	default:
		return b.QueryLent(id, m.Inline, in)
	}
}

// fetch serves an object's log and content.
func (n *Node) fetch(in *mesh.Incoming, m *wire.Fetch) {
	n.noteArrival(in, &m.Target)
	b := n.backend(in, &m.Target, &m.ID)
	if b == nil {
		return
	}
	m.ID = visible(in, b, &m.Scope, m.ID)
	reply, content, err := b.Open(m)
	var body []byte
	short := content.Size() <= wholeFetch
	if err == nil && short {
		body = in.Lend(int(content.Size()))
		_, err = content.ReadAt(body, 0)
		_ = content.Close() // never fails
	}
	if err != nil {
		in.Fail(err)
		return
	}
	reply.Epoch = m.Epoch
	if short {
		in.Reply(reply.Append(nil), body)
		return
	}
	in.ReplySource(reply.Append(nil), &streamedContent{content, in, n.diskOf(b)})
}

// await answers when the replica has a newer transaction of an object, or when the time is over.
func (n *Node) await(in *mesh.Incoming, m *wire.Await) {
	n.noteArrival(in, &m.Target)
	b := n.voter(in, &m.Target, &m.ID)
	if b == nil {
		return
	}
	defer n.holdChannel(in, b).end()
	epoch, id := m.Epoch, visible(in, b, &m.Scope, m.ID)
	w := n.awaiting.Enter(in.From.Who(), id, m.After, m.Wait, func(newest foci.Version, err error) {
		if err != nil {
			in.Fail(err)
			return
		}
		reply := wire.Awaited{Epoch: epoch, Newest: newest}
		in.Reply(reply.Append(nil), nil)
	})
	v, err := b.Vote(id) // after it waits, or a change between would be missed
	if err != nil || m.After.Less(v.Newest) {
		w.End(v.Newest)
	}
}

// wholeFetch is the longest payload that fetch reads at once, on a goroutine where
// waiting for a disk delays nothing else. The goroutine that writes the channel
// reads a longer payload, a block at a time as the asker grants credit: it takes
// no memory while it waits, and a slow disk slows that channel only.
const wholeFetch = 64 << 10

// list serves a page of a bucket's keys.
func (n *Node) list(in *mesh.Incoming, m *wire.List) {
	n.noteArrival(in, &m.Target)
	b := n.voter(in, &m.Target, nil)
	if b == nil {
		return
	}
	reply, err := b.List(m)
	if err != nil {
		in.Fail(err)
		return
	}
	reply.Epoch = m.Epoch
	in.Reply(reply.Append(nil), nil)
}

// buckets names the buckets of which a backend has something, and the asker may know. Others
// are neither named nor counted: a page that ended with one would name it.
func (n *Node) buckets(in *mesh.Incoming, m *wire.Buckets) {
	n.noteArrival(in, &m.Target)
	b := n.voter(in, &m.Target, nil)
	if b == nil {
		return
	}
	reply, may := wire.BucketsReply{Epoch: m.Epoch}, serve.Asker(in).Rights
	add := func(name string) bool {
		switch k := len(reply.Names); {
		case rights.IsReserved(name) || !may.Allows(rights.Read, name):
		case k == wire.MaxBuckets:
			reply.Next = reply.Names[k-1]
			return false
		default:
			reply.Names = append(reply.Names, name)
		}
		return true
	}
	if err := bucketsFor(b, may, m.After, add); err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), nil)
}

// bucketsFor calls yield for the buckets above one of which a backend has something, until it
// returns false. If the asker may read only some, it looks for these alone.
func bucketsFor(b *store.Backend, may rights.Rights, above string, yield func(string) bool) error {
	if may.Allows(rights.Read, "") {
		return b.Buckets(above, yield)
	}
	for _, name := range may.Named() {
		if name <= above {
			continue
		}
		has, err := b.List(&wire.List{Bucket: name, Limit: 1})
		if err != nil {
			return err
		}
		if len(has.Keys) > 0 && !yield(name) {
			return nil
		}
	}
	return nil
}
