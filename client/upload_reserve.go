package client

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A client inside a storage node creates the object lock record of an upload while the last chunks are being stored;
// see [paxos.Reservation]. This overlap saves one of four sequential durable writes. If a chunk then fails, the lock
// record remains, protecting no version, until its lock ends. These rules keep such records rare:
//
//  1. The client reserves only after the content is complete and the metadata is valid, so a wrong checksum or a broken
//     connection leaves no record.
//  2. The trial (the replicas' check of the planned record in the prepare phase) covers the chunks, so a quota or a
//     full disk usually refuses the upload first.
//  3. The upload stays at the front of its key's queue, so that no write of the same session outbids the reservation.
//  4. After a chunk has failed, the client reserves nothing for a while, because the next uploads will probably fail too.

// reservePause is how long the client reserves nothing after a chunk has failed (rule 4).
const reservePause = time.Minute

// mayReserve reports whether an upload should use [chunkWriter.finishReserved].
func (u *chunkWriter) mayReserve(c *change) bool {
	p := u.client.peer
	isPaused := int64(p.Now()) < u.client.reservesFrom.Load()
	return c.op == record.OpPut && p.Voucher() != nil && !isPaused && u.client.layout.Load().IsLocked(c.name.Bucket)
}

// finishReserved is like [chunkWriter.finish], but reserves the manifest record before it waits for the chunks.
func (u *chunkWriter) finishReserved(c *change) (res Result, err error) {
	manifests := record.ManifestList{u.manifest}
	meta, err := metadata(c.meta)
	if err == nil {
		err = u.awaitKey(u.ctx, c.name)
	}
	if err != nil {
		if failed := u.wait(); failed != nil { // Only stored chunks can be freed.
			return Result{unsent: true}, failed
		}
		return Result{unsent: true, Chunks: manifests.Chunks()}, err
	}
	defer u.queues.release(c.name)
	u.queues.transferBegan(c.name)
	m := &mutation{rec: manifestRecord(c.name, manifests, meta), condition: c.condition}
	u.addWriter(u.ctx, &m.rec)
	m.edit.Reserved = u.reserve(m.rec, c.condition)
	err = u.wait()
	now := u.client.peer.Now()
	u.queues.transferEnded(c.name, now, err == nil)
	if err != nil {
		if m.edit.Reserved != nil && u.ctx.Err() == nil {
			u.client.reservesFrom.Store(int64(now + reservePause))
		}
		return Result{unsent: true}, err
	}
	res, err = u.unqueued().propose(u.ctx, m)
	res.Chunks = manifests.Chunks()
	return res, err
}

// reserve returns nil after any failure. The write of the manifest record then starts from the beginning, and reports the errors.
func (u *chunkWriter) reserve(rec record.Record, condition paxos.Condition) *paxos.Reservation {
	rec.ID = foci.ObjectID(rec.Name)
	rec.Seal()
	cfg, err := u.config(u.ctx, rec.Name, rec.ID, u.opts.Ack)
	if err != nil || u.labelContent(u.ctx, &rec) != nil {
		return nil
	}
	p := paxos.New(cfg, paxos.Change{Record: rec, If: condition, Edit: paxos.Edit{Reserves: true}})
	u.run(u.ctx, p, u.op(rec.ID, wire.ObjectScope(rec.Name), rec.Name.Bucket, foci.Reg, cfg.Deadline))
	return p.Reservation()
}
