package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/reader"
)

// Prepare promises a ballot, unless the backend has promised or stored something newer. The response has the replica
// state and the object's log from its base. Prepare waits until the object's earlier writes are durable, so the
// response includes those writes. It needs an fsync of its own at most once every few seconds.
//
// Kinds of errors: the same as for Put.
func (b *Backend) Prepare(m *wire.Prepare, sender share.Who) (*wire.PrepareReply, error) {
	if m.Ballot.IsZero() {
		rep := &wire.PrepareReply{Epoch: m.Epoch, Clock: b.opts.Now()}
		return rep, b.fillReplicaState(m, rep)
	}
	outbid, err := b.promise(m, sender)
	if err != nil {
		return nil, err
	}
	rep := &wire.PrepareReply{Epoch: m.Epoch, Clock: b.opts.Now()}
	if outbid.IsZero() {
		return rep, b.fillReplicaState(m, rep)
	}
	rep.Outbid, rep.Promised = true, outbid
	return rep, nil
}

// HasSpaceFor reports whether a record with the given payload length fits without the disk's reserve, whatever its metadata.
func (b *Backend) HasSpaceFor(length uint32) bool {
	return b.disk.Check(int64(length)+foci.MaxMetaLen) == nil
}

// promise promises the ballot of m, or returns the newer version that outbids it. It avoids the commit queue if possible; see
// [commit.Queue.Quiet].
func (b *Backend) promise(m *wire.Prepare, sender share.Who) (outbid foci.Version, err error) {
	since, isQuiet := b.queue.Quiet(m)
	if !isQuiet {
		return b.queue.Prepare(m, sender)
	}
	state, _, err := b.Query(m.ID, 0)
	if err == nil {
		newest := state.Newest
		if newest.Less(state.Watermark.Version) {
			newest = state.Watermark.Version
		}
		outbid, err = b.promises.Prepare(m, sender, newest)
	}
	if err != nil || !b.queue.StayedQuiet(m, since) {
		return b.queue.Prepare(m, sender)
	}
	return outbid, nil
}

// fillReplicaState adds the replica state and log to a Prepare response. If a record newer than
// the ballot has arrived meanwhile, it reports the ballot as outbid instead.
func (b *Backend) fillReplicaState(m *wire.Prepare, rep *wire.PrepareReply) error {
	for range reader.MaxAttempts {
		v, _, err := b.Query(m.ID, 0)
		if err != nil {
			return err
		}
		if v.Newest.IsZero() { // A new object has no log to read.
			rep.ReplicaState, rep.Promises = v, b.promises.Of(m.ID, &v)
			return nil
		}
		fetch := wire.Fetch{ID: m.ID, From: v.Base, Limit: m.Limit}
		if v.Newest == v.Base {
			fetch.To = v.Base
		}
		log, _, err := b.Fetch(&fetch, nil)
		again := v
		if isComplete := v.Newest == v.Base && len(log.Entries) == 1; err == nil && !isComplete { // A single record never changes.
			again, _, err = b.Query(m.ID, 0)
		}
		switch {
		case err != nil:
			return err
		case !m.Ballot.IsZero() && m.Ballot.Less(again.Newest):
			rep.Outbid, rep.Promised = true, again.Newest
			return nil
		case again == v:
			rep.ReplicaState, rep.Entries, rep.More = v, log.Entries, log.More
			rep.Promises = b.promises.Of(m.ID, &v)
			return b.addFenced(m.ID, rep)
		}
	}
	return &foci.Error{Kind: foci.Busy, Msg: "cannot read a consistent state of the object, because concurrent writes keep changing it"}
}
