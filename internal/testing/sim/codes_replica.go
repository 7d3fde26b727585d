package sim

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// newestForm returns a record's newest form in log order. It also returns the write of that form, unless the form is durable.
func (s *store) newestForm(k recordKey) (form record.Shard, writing *pending, ok bool) {
	for _, p := range slices.Backward(s.unsynced) {
		if keyOf(&p.rec) == k {
			return p.rec.Shard, p, true
		}
	}
	r, ok := s.log(k.id).Get(k.version)
	return r.Shard, nil, ok
}

// putForm handles a write of a record that the log already has, and reports whether it did.
func (s *store) putForm(m *wire.Store, done func(dup bool, err error)) bool {
	held, writing, ok := s.newestForm(keyOf(&m.Record))
	switch err := erasure.CheckReplacement(held, ok, m); {
	case err != nil:
		done(false, err)
	case ok && erasure.Replaces(held, m):
		s.unsynced = append(s.unsynced, &pending{rec: m.Record, replaces: true, requestEpoch: m.Epoch, synced: []func(bool, error){done}})
	case writing != nil && writing.replaces:
		writing.synced = append(writing.synced, func(bool, error) { done(true, nil) })
	case m.Reform:
		done(true, nil)
	default:
		return false
	}
	return true
}

// haveForm answers a Have request whose answer depends on the record's form.
func (s *store) haveForm(m *wire.Have) (_ wire.HaveState, decided bool) {
	switch held, writing, ok := s.newestForm(recordKey{m.ID, m.Version}); {
	case ok && !held.Satisfies(m.Shard):
		return wire.HaveNo, true
	case writing != nil && writing.replaces:
		return wire.HaveInProgress, true
	}
	return 0, false
}

// writePulled appends a pulled record, and reports whether the record was new. A real node pulls a record again only
// if the object's log differs, so the simulator decides at random whether the pulled form replaces the stored form.
func (n *node) writePulled(rec record.Record) bool {
	if rec.Shard.Form.IsStub() {
		n.pulledStubs[keyOf(&rec)] = true
	}
	if n.codes && n.Chance(0.5) {
		if held, _, ok := n.disk.newestForm(keyOf(&rec)); ok && erasure.Replaces(held, &wire.Store{Record: rec}) {
			n.write(&pending{rec: rec, replaces: true})
		}
	}
	return n.write(&pending{rec: rec})
}

// admitForm mirrors checkForm in package node.
func (n *node) admitForm(m *wire.Store) error {
	if n.codes && m.Record.Shard.IsFull() {
		n.coding.originals[keyOf(&m.Record)] = m.Record.Payload
	}
	return cmp.Or(n.refuseRecode(m), n.layouts[n.epoch].coding.scheme.Admit(m.Group, m.Record.Shard))
}

// inspect serves an Inspect request.
func (n *node) inspect(m *wire.Inspect) quorum.Answer {
	if m.Epoch < n.layouts[n.epoch].changedAt[rangeOf(m.ID)][0] {
		return quorum.Answer{Err: n.stale(n.epoch)}
	}
	l := n.disk.log(m.ID)
	r, held := l.Get(m.Version)
	reply := &wire.Inspected{Epoch: m.Epoch, Held: held, Replaced: m.Version.Less(l.ReplicaState().Base), Unknown: l.Len() == 0, Shard: r.Shard, Hash: r.Hash}
	if m.Sum && r.Shard.Form == record.FormShard {
		reply.Sum = r.ShardSum()
	}
	return quorum.Answer{Msg: reply}
}

// fetchForms serves a fetch in a coded run.
func (n *node) fetchForms(f *wire.Fetch, reply func(quorum.Answer)) {
	stored := n.disk.from(f.ID, f.From)
	if f.Mode == wire.FetchStored {
		if !f.Derive.IsFull() && len(stored) > 0 && stored[0].Shard.IsFull() && isCodable(&stored[0].Entry) {
			stored[0] = erasure.Derive(&stored[0], f.Derive)
		}
		reply(n.fetch(f, stored))
		return
	}
	described := slices.Clone(stored)
	for i := range described {
		if r := &described[i]; !r.Shard.IsFull() {
			r.Entry, r.Payload = r.Full(), make([]byte, r.StoredSize())
		}
	}
	a := n.fetch(f, described)
	entries := a.Msg.(*wire.FetchReply).Entries
	if len(entries) == 0 {
		reply(a)
		return
	}
	first, length := &stored[0], entries[0].Bytes
	from, to := first.Shard.Span(first.StoredSize())
	isLocal := first.Shard.IsFull() || length == 0 || from <= f.Offset && f.Offset+length <= to
	for i, ended := 1, !isLocal; i < len(entries); i++ {
		if e := &entries[i]; ended || !stored[i].Shard.IsFull() {
			a.Body, e.Bytes, e.Meta, ended = a.Body[:len(a.Body)-int(e.Bytes)], 0, record.Standing(e.Op, e.Meta), true
		}
	}
	switch {
	case isLocal && !first.Shard.IsFull() && length > 0:
		copy(a.Body[:length], first.Payload[f.Offset-from:])
		reply(a)
	case isLocal:
		reply(a)
	case f.Mode == wire.FetchLocal:
		reply(quorum.Answer{Err: foci.Errorf(foci.NotFound, "the replica does not hold the range")})
	default:
		n.decode(first, f.Offset, a, reply)
	}
}

// decode fills the body of a response from the other replicas, as coder.Coder.Decode does.
func (n *node) decode(r *record.Record, offset uint32, a quorum.Answer, reply func(quorum.Answer)) {
	w := coded.Want{Subject: n.ownClient().subjectOf(r), Offset: offset, Length: uint32(len(a.Body)), SkipsDown: true}
	n.tryDecode(r, w, a, func(first quorum.Answer) {
		if first.Err == nil || foci.KindOf(first.Err) == foci.Gone || len(w.Down) == 0 {
			reply(first)
			return
		}
		w.SkipsDown = false
		n.tryDecode(r, w, a, reply)
	})
}

func (n *node) tryDecode(r *record.Record, w coded.Want, a quorum.Answer, reply func(quorum.Answer)) {
	cl := n.ownClient()
	cl.readCoded(cl.briefConfig(), w, func(read *coded.Read) error {
		_, content, err := read.Content()
		a.Body = bytes.Join(content, nil)
		return err
	}, func(err error) {
		if err == nil {
			n.Code.Decoded++
			reply(a)
			return
		}
		n.readLog(w.Subject, false, func(c *erasure.Census) { reply(quorum.Answer{Err: c.DecodeError(r.Full(), err)}) })
	})
}

// forPull converts pulled records to the forms that the receiver needs, as coder.Coder.ForPull does on the source. The
// arguments from and to are the groups of the source and the receiver. The callback runs after the conversion, unless
// the node crashes.
func (n *node) forPull(records []record.Record, from, to foci.Group, then func()) {
	if !n.codes || len(records) == 0 {
		then()
		return
	}
	r, next := &records[0], func() { n.forPull(records[1:], from, to, then) }
	scheme, scaled := n.layouts[n.epoch].coding.scheme, n.scaled(r.Entry)
	switch scheme.ForPull(r.Shard, scheme.Codes(&scaled), from, to) {
	case erasure.SendStored:
		next()
	case erasure.SendStub:
		*r = r.Stub(record.FormMissing)
		next()
	case erasure.SendShardIfSafe:
		n.readLog(n.ownClient().subjectOf(r), false, func(c *erasure.Census) {
			if s := c.Scheme; s.ForPull(r.Shard, true, from, to) == erasure.SendShardIfSafe && s.MayGrowBy(c) {
				*r = erasure.Derive(r, s.ShardOf(to))
				n.Code.GrewByShard++
			}
			next()
		})
	}
}

// skipEqualChunks removes a chunk from a pull if a comparison of digests would not transfer that chunk.
func (p *pull) skipEqualChunks() {
	source := p.nodes[nodeOf(foci.NodeID(p.from.Backend))]
	if !p.codes || source.directoryLost() || !source.inSync[p.move.tokenRange] {
		return
	}
	p.keys = slices.DeleteFunc(p.keys, func(key string) bool {
		lacks := func(r record.Record) bool { return !p.disk.holds(&r) }
		return !slices.Contains(p.objectKeys(), key) && !slices.ContainsFunc(source.disk.log(objectID(key)).From(foci.Version{}), lacks)
	})
}
