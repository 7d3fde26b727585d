package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
)

const (
	// chunkWindow is how many chunks of one upload are in memory, not counting extra chunks whose memory is borrowed.
	chunkWindow = 4
	// diskWait is how long a transfer must wait for a chunk before it borrows memory for more chunks; see [peer.Loans].
	// A batch of writes to a hard disk takes longer than diskWait. On a faster disk, more chunks would only fill the
	// CPU's caches.
	diskWait = 20 * time.Millisecond
)

// chunked writes content that may be larger than one record. It writes the chunks first, and the
// manifest record that lists them only after every chunk is acknowledged. A reader therefore never
// finds a manifest record whose chunks are missing. Content that fits is written as a single record,
// unless [Session.putsChunk] requires a chunk.
func (s *Session) chunked(ctx context.Context, c *change) (Result, error) {
	u, err := s.chunkWriter(ctx, c.name)
	if err != nil {
		return Result{}, err
	}
	defer u.cancelChunks()
	u.appends = c.op == record.OpAppend
	rec := c.transaction()
	if at := u.rereadable(c.content, c.size); at != nil {
		err = u.sendAllFrom(at, c.size)
	} else {
		var first source
		var hasMore bool
		from := streamOf(c.content, c.size)
		first, hasMore, err = u.first(from, c.size)
		if err == nil && !hasMore && !s.putsChunk(c, int64(len(first.memory.B))) {
			rec.Payload, rec.Size = first.memory.B, uint64(len(first.memory.B))
			return s.commit(ctx, rec, c.condition, c.meta)
		}
		if err == nil {
			err = u.sendAll(first, hasMore, from, c.size)
		}
	}
	res := Result{unsent: true}
	if err == nil {
		res, err = u.finish(c)
	}
	if err == nil {
		return res, nil
	}
	u.cancelChunks()
	own := []record.Manifest{u.manifest}
	if !res.unsent {
		s.abandon(c.name, nil, own)
		return res, err
	}
	// After a chunk has failed, the groups may be down, so freeing the chunks synchronously would delay returning the
	// error.
	groupsRespond := errors.Is(err, foci.ErrQuotaExceeded) || res.Chunks > 0
	if !groupsRespond || s.free(ctx, c.name, own) != nil {
		s.abandon(c.name, own, nil)
	}
	return res, withUploadSize(err, c.size)
}

// withUploadSize adds the size of the whole upload, if it is known, to a quota's refusal of a chunk.
func withUploadSize(err error, size int64) error {
	quota := wire.OverQuotaOf(err)
	if quota == "" || size < 0 || foci.KindOf(err) != foci.TooLarge {
		return err
	}
	upload := fmt.Sprintf("the upload of %v does not fit: ", display.Size(size))
	return &foci.Error{Kind: foci.TooLarge, Msg: upload + err.Error(), Err: foci.Cause(errors.Join(wire.OverQuota(upload)+quota, err))}
}

// finish waits for the last chunks, and then stores the manifest record.
func (u *chunkWriter) finish(c *change) (Result, error) {
	if u.mayReserve(c) {
		return u.finishReserved(c)
	}
	if err := u.wait(); err != nil {
		return Result{unsent: true}, err
	}
	return u.commitManifest(u.ctx, c.transaction(), record.ManifestList{u.manifest}, c.condition, c.meta)
}

// commitManifest stores the manifest record, which references the chunks.
func (s *Session) commitManifest(ctx context.Context, rec record.Record, manifests record.ManifestList, condition paxos.Condition, meta func() ([]byte, error)) (Result, error) {
	rec.Payload, rec.Manifest, rec.Size = manifests.Append(nil), true, manifests.Size()
	res, err := s.commit(ctx, rec, condition, meta)
	res.Chunks = manifests.Chunks()
	return res, err
}

// chunkWriter begins to write chunks under a new upload id.
func (s *Session) chunkWriter(ctx context.Context, n foci.Name) (*chunkWriter, error) {
	if err := s.requireEncryption(ctx, n.Bucket); err != nil {
		return nil, err
	}
	u := &chunkWriter{Session: s, ctx: ctx, name: n, inFlight: map[uint32]func(){}, rereadPayloads: map[uint32]*peer.Payload{}, slots: make(chan struct{}, chunkWindow), failed: make(chan error, 1)}
	for range chunkWindow {
		u.slots <- struct{}{}
	}
	u.manifest.Chunk = foci.MaxPayload
	return u, nil
}

// chunkWriter stores content as chunks, a few at a time.
type chunkWriter struct {
	*Session
	ctx        context.Context
	name       foci.Name
	manifest   record.Manifest
	appends    bool          // appends reports that the chunks belong to an append, and so need the object's encryption.
	queuedAt   time.Duration // queuedAt is when the upload last joined the client's chunk queue, and determines the position of its chunks in that queue.
	slots      chan struct{} // slots is a semaphore that limits the chunks in flight.
	failed     chan error    // the first error
	peekedByte byte          // peekedByte is the byte that was read ahead to detect a second chunk.
	peeked     bool          // peeked reports whether the read-ahead byte belongs at the start of the next chunk.
	// borrows is true if the upload has had to wait for the replicas' disks, and so may borrow memory for more chunks.
	// Each channel in loans is closed when a borrowed chunk has finished.
	borrows bool
	loans   []chan struct{}

	mu             sync.Mutex
	inFlight       map[uint32]func()        // inFlight has the cancel function of each chunk in flight.
	rereadPayloads map[uint32]*peer.Payload // rereadPayloads has the payloads that are read from the source as they are sent.
}

// first reads the first chunk and reports whether more content follows. Content of unknown size is
// mostly short, so its buffer grows as needed.
func (u *chunkWriter) first(r io.Reader, size int64) (chunk source, hasMore bool, err error) {
	if size >= 0 {
		return u.next(r, size)
	}
	b, err := io.ReadAll(io.LimitReader(r, foci.MaxPayload+1))
	if err != nil {
		return source{}, false, shortRead(err, size)
	}
	if len(b) > 0 {
		<-u.slots
	}
	if len(b) <= foci.MaxPayload {
		return source{memory: buffer.Of(b)}, false, nil
	}
	u.peekedByte = b[foci.MaxPayload]
	u.peeked = true
	return source{memory: buffer.Of(b[:foci.MaxPayload])}, true, nil
}

// stamp picks the chunks' version from the replicas' clocks, because replicas refuse timestamps
// ahead of their own. It also chooses the upload ID for content of the given size.
func (u *chunkWriter) stamp(size int64) (err error) {
	u.manifest.Version, err = u.readClocks(foci.ObjectID(u.name), wire.ObjectScope(u.name))
	if err != nil {
		return foci.Errorf(foci.KindOf(err), "cannot choose a version for the chunks, nothing was stored: %w", err)
	}
	if err := u.chooseID(size); err != nil {
		return err
	}
	if !u.appends {
		return nil
	}
	s, err := u.forLargeAppend(u.ctx, u.name) // The request above has brought the layout up to date.
	if err == nil {
		u.Session = s
	}
	return err
}

// readClocks returns a version that fits the clocks of a quorum of the owners of id.
func (u *chunkWriter) readClocks(id foci.ID, scope wire.Scope) (foci.Version, error) {
	cfg, err := u.config(u.ctx, u.name, id, u.opts.Ack)
	if err != nil {
		return foci.Version{}, err
	}
	m := quorum.NewStamp(cfg, id)
	u.run(u.ctx, m, u.op(id, scope, u.name.Bucket, foci.Reg, cfg.Deadline))
	v, err := m.Result()
	return v, orCanceled(u.ctx, err)
}

// sendStream is like [chunkWriter.sendAll], but also reads the first chunk.
func (u *chunkWriter) sendStream(r io.Reader, size int64) error {
	first, hasMore, err := u.first(r, size)
	if err != nil {
		return err
	}
	return u.sendAll(first, hasMore, r, size)
}

// sendAll reads and sends all chunks, a few at a time. The last chunks are stored only after [chunkWriter.wait].
// hasMore reports whether further content follows the first chunk.
func (u *chunkWriter) sendAll(chunk source, hasMore bool, r io.Reader, size int64) error {
	if err := u.stamp(size); err != nil {
		return err
	}
	for index := uint32(0); len(chunk.memory.B) > 0; index++ {
		if index >= foci.MaxChunks {
			return foci.Errorf(foci.TooLarge, "the content needs more than %d chunks", foci.MaxChunks)
		}
		u.manifest.Size += uint64(len(chunk.memory.B))
		if err := u.store(index, chunk); err != nil {
			return err
		}
		if !hasMore {
			break
		}
		var err error
		if chunk, hasMore, err = u.next(r, size); err != nil {
			return err
		}
	}
	return nil
}

// wait waits until no chunk is being stored.
func (u *chunkWriter) wait() error {
	for range chunkWindow { // Acquiring all slots waits for all chunks except those that use a loan.
		if err := u.slot(); err != nil {
			return err
		}
	}
	for _, finished := range u.loans {
		if err := u.await(finished); err != nil {
			return err
		}
	}
	select {
	case err := <-u.failed:
		return err
	default:
		return nil
	}
}

// sendAllFrom is like sendAll, but buffers no chunk. Each attempt reads its chunk from the source
// again.
func (u *chunkWriter) sendAllFrom(at io.ReaderAt, size int64) error {
	if err := u.stamp(size); err != nil {
		return err
	}
	for index := uint32(0); u.manifest.Size < uint64(size); index++ {
		if err := u.slot(); err != nil {
			return err
		}
		from := int64(u.manifest.Size)
		n := min(foci.MaxPayload, size-from)
		permit, err := u.awaitPermit(index, n)
		if err != nil {
			return err
		}
		rec := u.chunk(index, n)
		if err := sealFrom(&rec, io.NewSectionReader(at, from, n), n); err != nil {
			permit.release(false)
			return shortRead(err, size)
		}
		payload := peer.RereadPayload(io.NewSectionReader(at, from, n), n, func() {
			u.mu.Lock()
			delete(u.rereadPayloads, index)
			u.mu.Unlock()
			u.slots <- struct{}{}
		})
		u.mu.Lock()
		u.rereadPayloads[index] = payload
		u.mu.Unlock()
		u.manifest.Size += uint64(n)
		if err := u.send(index, rec, payload, permit); err != nil {
			return err
		}
	}
	return nil
}

// next reads the next chunk into a free buffer, and reports whether more content may follow. At the
// end of the content, the chunk is empty.
func (u *chunkWriter) next(r io.Reader, size int64) (chunk source, hasMore bool, err error) {
	want := int64(foci.MaxPayload)
	if size >= 0 {
		want = min(want, size-int64(u.manifest.Size))
	}
	if err := u.slot(); err != nil {
		return source{}, false, err
	}
	chunk.memory = buffer.Tight(int(want))
	b, k := chunk.memory.B, 0
	if u.peeked {
		b[0], k, u.peeked = u.peekedByte, 1, false
	}
	k, chunk.sums, err = frame.ReadSummed(r, b, k)
	switch {
	case err == nil:
		hasMore = size < 0 || int64(u.manifest.Size)+int64(k) < size
	case size < 0 && (err == io.EOF || err == io.ErrUnexpectedEOF): // see [stream]
	default:
		return source{}, false, shortRead(err, size)
	}
	if k == 0 {
		u.slots <- struct{}{}
	}
	chunk.memory.B = b[:k]
	return chunk, hasMore, nil
}

// slot waits for a free slot or the first failure.
func (u *chunkWriter) slot() error {
	began := time.Now()
	err := u.await(u.slots)
	u.borrows = u.borrows || time.Since(began) >= diskWait
	return err
}

// await waits for a receive from ready, or for the first failure.
func (u *chunkWriter) await(ready <-chan struct{}) error {
	select {
	case err := <-u.failed:
		return err
	default:
	}
	select {
	case <-ready:
		return nil
	case err := <-u.failed:
		return err
	case <-u.ctx.Done():
		return uploadCanceled(u.ctx)
	}
}

// store sends one chunk. The chunk's buffer is reused once no attempt is reading from it.
func (u *chunkWriter) store(index uint32, chunk source) error {
	rec := u.chunk(index, int64(len(chunk.memory.B)))
	rec.Payload = chunk.memory.B
	if !u.appends && u.compressRecord(&rec) {
		chunk.memory.Free()
		chunk = source{memory: buffer.Of(rec.Payload)}
	}
	rec.Seal() // The wait for a permit would let the chunk leave the CPU's cache.
	permit, err := u.awaitPermit(index, int64(len(rec.Payload)))
	if err != nil {
		chunk.memory.Free()
		return err
	}
	release := u.borrow()
	payload := peer.NewPayload(func() {
		chunk.memory.Free()
		release()
	})
	payload.Summed(rec.Payload, chunk.sums)
	return u.send(index, rec, payload, permit)
}

// borrow moves the next chunk from a slot to borrowed memory (a loan), which frees the slot. It does so only if the
// upload has had to wait for the disks and a loan is available. It returns the function that releases the slot or the
// loan.
func (u *chunkWriter) borrow() (release func()) {
	loans := u.client.peer.UploadLoans()
	if !u.borrows || !loans.Take() {
		return func() { u.slots <- struct{}{} }
	}
	finished := make(chan struct{})
	u.loans = append(u.loans, finished)
	u.slots <- struct{}{}
	return func() {
		loans.Return(1)
		close(finished)
	}
}

// chunk returns a chunk's record, without its content.
func (u *chunkWriter) chunk(index uint32, size int64) record.Record {
	place := record.ChunkMeta{Upload: u.manifest.Upload, Index: index}
	return record.Record{
		Entry: record.Entry{Op: record.OpChunk, Version: u.manifest.Version, Size: uint64(size), Encryption: u.opts.Encryption.label()},
		ID:    foci.ChunkID(u.name.Bucket, place.Upload, place.Index), Name: u.name, Meta: place.Append(nil),
	}
}

// send runs a chunk's transaction, which takes ownership of the payload and of the permit.
func (u *chunkWriter) send(index uint32, rec record.Record, payload *peer.Payload, permit *chunkPermit) error {
	defer payload.Release()
	cfg, err := u.config(u.ctx, u.name, rec.ID, u.opts.Ack)
	if err == nil {
		err = u.requireQuorum(index)
	}
	if err != nil {
		permit.release(false)
		return err
	}
	cfg.Deadline = permit.deadline
	timeout := u.extendOnProgress(&cfg, int64(rec.Size), u.deadlineAfter(u.ctx, Off))
	cfg.AddSalt(&rec)
	w := u.newChunkWrite(cfg, rec)
	u.mu.Lock()
	u.inFlight[index] = func() {}
	u.mu.Unlock()
	op := u.op(rec.ID, wire.ChunkScope(u.name.Bucket, u.manifest.Upload, index), u.name.Bucket, foci.Bulk, cfg.Deadline)
	op.Payload, op.Trace, op.Timeout = payload, traceOf(u.ctx), timeout
	op.Done = func() {
		u.mu.Lock()
		delete(u.inFlight, index)
		u.mu.Unlock()
		_, err := w.Result()
		permit.release(err == nil)
		if err != nil {
			select {
			case u.failed <- chunkError(index, err):
			default:
			}
		}
	}
	giveUp := u.client.peer.Run(w, op)
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, open := u.inFlight[index]; open {
		u.inFlight[index] = giveUp
	}
	return nil
}

// cancelChunks cancels the chunks that are being stored, which are useless without the manifest record that
// lists them, and stops reading the content.
func (u *chunkWriter) cancelChunks() {
	u.mu.Lock()
	open, read := slices.Collect(maps.Values(u.inFlight)), slices.Collect(maps.Values(u.rereadPayloads))
	u.mu.Unlock()
	for _, f := range open {
		f()
	}
	for _, payload := range read {
		payload.Detach(u.client.peer.Admit)
	}
}

// chunkError converts a chunk's error to the upload's error. A chunk without a manifest record is
// invisible, so the upload has certainly failed even if the chunk's outcome is unknown.
func chunkError(index uint32, err error) error {
	e := &foci.Error{Kind: foci.KindOf(err), Err: err}
	e.Msg = fmt.Sprintf("chunk %d was not stored, the object is unchanged", index)
	if e.Kind == foci.OutcomeUnknown {
		e.Kind, e.Err = foci.NoQuorum, foci.Cause(err)
		e.Msg = fmt.Sprintf("too few replicas acknowledged chunk %d, the object is unchanged", index)
		e.Fix = "run foci node ls to see which nodes are down or full"
		if replicas := foci.Replicas(nil); errors.As(err, &replicas) { // show why each group failed
			e.Err = replicas
		}
	}
	return e
}
