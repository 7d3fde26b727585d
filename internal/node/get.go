package node

import (
	"errors"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/core/access"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// query serves a version query. The response holds the replica's state of the object, and also the
// content if it is small and was requested.
func (rs *replicaService) query(in *mesh.Incoming, m *wire.Query) {
	rs.traceArrival(in, &m.Target)
	b := rs.memberBackend(in, &m.Target, &m.Scope, &m.ID)
	if b == nil {
		return
	}
	defer rs.backends.holdChannel(in, b).end()
	replicaState, rec, inherited, err := rs.lookUpPolled(in, b, m.ID, m)
	if errors.Is(err, store.ErrNoKey) {
		err = nil // the state still counts towards the quorum, and the requester fetches the record elsewhere
	}
	if err != nil {
		in.Fail(err)
		return
	}
	reply := wire.QueryReply{Epoch: m.Epoch, Clock: rs.cfg.Now(), ReplicaState: replicaState, Promises: b.Promises().Of(m.ID, &replicaState), Encryption: inherited}
	if m.Inline == 0 && m.Writes() && !access.MayRead(serve.Requester(in), &m.Scope, m.ID) {
		reply.ReplicaState.Sum = record.Hash{} // the hash would let a client without the read right confirm a guess of the content
	}
	var body []byte
	switch {
	case rec == nil:
	case m.For == wire.ForStat:
		reply.Stat, reply.Entry, reply.Meta = true, rec.Entry, rec.Meta
	case m.Inline > 0:
		reply.Inline, reply.Entry, reply.Meta, body = true, rec.Entry, rec.Meta, rec.Payload
	}
	in.Reply(reply.Append(make([]byte, 0, queryReplySize+len(reply.Meta))), body)
}

// queryReplySize is the usual size of an encoded query response, without its metadata.
const queryReplySize = 192

// lookUp reads the data that a query needs from the store. The record is valid until the request's response is sent.
// The inherited result is the encryption label for an append.
func lookUp(in *mesh.Incoming, b *store.Backend, id foci.ID, m *wire.Query) (state record.ReplicaState, rec *record.Record, inherited record.Encryption, err error) {
	switch {
	case m.For == wire.ForStat:
		state, rec, err = b.Stat(id)
	case m.Writes() && m.Appends:
		state, inherited, err = b.AppendState(id)
	case m.Writes():
		state, err = b.ReplicaState(id)
	default:
		state, rec, err = b.QueryLent(id, m.Inline, in)
	}
	return state, rec, inherited, err
}

// fetch serves an object's log and content.
func (rs *replicaService) fetch(in *mesh.Incoming, m *wire.Fetch) {
	rs.traceArrival(in, &m.Target)
	var b *store.Backend
	if m.Mode == wire.FetchStored && !m.Backend.IsZero() {
		b = rs.formerOwner(in, &m.Target, m.ID)
	} else {
		b = rs.backend(in, &m.Target, &m.ID)
	}
	if b == nil {
		return
	}
	if rs.fetchPolled(in, b, m) {
		return
	}
	isLeftover := leftovers(rs.layout.Load(), b, m.Group)
	reply, content, err := b.Open(m)
	if err == nil && isLeftover(reply) { // Respond as if the sweep had dropped the log. The reader then resolves the object again.
		_ = content.Close() // never fails
		in.Reply((&wire.FetchReply{Epoch: m.Epoch}).Append(nil), nil)
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	reply.Epoch = m.Epoch
	rs.sendContent(in, b, m, &reply, content)
}

// sendContent answers a fetch, and closes the content.
func (rs *replicaService) sendContent(in *mesh.Incoming, b *store.Backend, m *wire.Fetch, reply *wire.FetchReply, content *store.Content) {
	switch {
	case in.Canceled(): // A hedge has succeeded while this request waited for its first block.
		in.Fail(foci.Errorf(foci.Canceled, "the request was canceled"))
	case content.NeedsDecoding():
		rs.decode(in, m, reply)
	case m.Derive.Form == record.FormShard && len(reply.Entries) > 0 && reply.Entries[0].Shard.IsFull() && reply.Entries[0].IsCodable():
		derive(in, b, m, reply.Entries[0].Version)
	case content.Size() > maxBufferedFetch:
		in.ReplySource(reply.Append(nil), &streamedContent{content, in, rs.backends.diskOf(b), b})
		return
	default:
		body := in.Lend(int(content.Size()))
		if _, err := content.ReadAt(body, 0); err != nil {
			in.Fail(err)
		} else {
			in.Reply(reply.Append(nil), body)
		}
	}
	_ = content.Close() // never fails
}

// await responds when the replica has a newer transaction of an object, or when the wait times out.
func (rs *replicaService) await(in *mesh.Incoming, m *wire.Await) {
	rs.traceArrival(in, &m.Target)
	b := rs.memberBackend(in, &m.Target, &m.Scope, &m.ID)
	if b == nil {
		return
	}
	defer rs.backends.holdChannel(in, b).end()
	epoch, id := m.Epoch, m.ID
	isStale := func() bool { return epoch < rs.layout.Load().OwnedSince(id.Prefix()) }
	w := rs.awaiting.Add(in.From.Who(), id, m.After, m.Wait, func(newest foci.Version, err error) {
		if err != nil {
			in.Fail(err)
			return
		}
		if isStale() {
			failStale(in, rs.layout.Load())
			return
		}
		reply := wire.Awaited{Epoch: epoch, Newest: newest}
		in.Reply(reply.Append(nil), nil)
	})
	v, err := b.ReplicaState(id) // read after registering, or a change in between would be missed
	if err != nil || m.After.Less(v.Newest) || isStale() {
		w.End(v.Newest)
	}
}

// maxBufferedFetch is the largest payload that fetch reads in one call, on a goroutine where disk
// waits delay nothing else. The channel's writer goroutine reads a larger payload one block at a time,
// as the requester grants credit. A larger payload therefore uses no memory while it waits to be sent,
// and a slow disk slows only that channel.
const maxBufferedFetch = 64 << 10

// list serves a page of a bucket's keys.
func (rs *replicaService) list(in *mesh.Incoming, m *wire.List) {
	rs.serveScan(in, &m.Target, m.Bucket, m.Mode&wire.ListPartial != 0, func(b *store.Backend) ([]byte, error) {
		reply, err := b.List(m)
		if err != nil {
			return nil, err
		}
		reply.Epoch = m.Epoch
		return reply.Append(nil), nil
	})
}

// serveScan responds with the result of a scan, which must have seen all of the backend's records of a bucket. A partial
// scan may use a backend that is out of quorum.
func (rs *replicaService) serveScan(in *mesh.Incoming, to *wire.Target, bucket string, isPartial bool, scan func(*store.Backend) ([]byte, error)) {
	rs.traceArrival(in, to)
	find := rs.quorumBackend
	if isPartial {
		find = rs.partialBackend
	}
	b := find(in, to, nil)
	if b == nil {
		return
	}
	reply, err := scan(b)
	// Check again, because the backend may have given up or swept records meanwhile.
	if find(in, to, nil) == nil || rs.refusesBucket(in, to, bucket) {
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply, nil)
}

// buckets lists the buckets in which a backend has objects and which the requester may read. Other
// buckets do not count towards the page size, because the cursor could reveal their names.
func (rs *replicaService) buckets(in *mesh.Incoming, m *wire.Buckets) {
	rs.traceArrival(in, &m.Target)
	find := rs.quorumBackend
	if m.Partial {
		find = rs.partialBackend
	}
	b := find(in, &m.Target, nil)
	if b == nil || !usesGroup(rs.layout.Load(), layout.DefaultBucket, m.Group) && rs.refusesBucket(in, &m.Target, "") {
		return
	}
	reply, may := wire.BucketsReply{Epoch: m.Epoch}, serve.Requester(in).Rights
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
	err := bucketsFor(b, may, m, add)
	switch {
	case err != nil:
	case may.Allows(rights.Read, reserved.Bucket):
		reply.HasLegacy, err = hasLegacyVersioning(b, m)
	default:
		err = addMarkers(&reply, b, may, m)
	}
	if find(in, &m.Target, nil) == nil { // The backend may have given up records meanwhile.
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), nil)
}

// bucketsFor calls yield for each requested bucket in which b has objects, until yield returns false. It reads the usage
// counters, so removed keys cost nothing. If the requester may read only some buckets, only those buckets are looked up.
func bucketsFor(b *store.Backend, may rights.Rights, m *wire.Buckets, yield func(string) bool) error {
	if may.Allows(rights.Read, "") {
		return b.Usages(max(m.After, nameBefore(m.Prefix)), func(name string, u record.Usage) bool {
			return strings.HasPrefix(name, m.Prefix) && (u.Objects == 0 || yield(name))
		})
	}
	for _, name := range may.Named() {
		if name <= m.After || !strings.HasPrefix(name, m.Prefix) {
			continue
		}
		if u, err := b.Usage(name); err != nil || u.Objects != 0 && !yield(name) {
			return err
		}
	}
	return nil
}

// nameBefore returns a string that sorts before prefix, and after every bucket name that sorts before prefix.
func nameBefore(prefix string) string {
	if prefix == "" {
		return ""
	}
	name := []byte(prefix + "\xff")
	name[len(prefix)-1]--
	return string(name)
}
