package mount

import (
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// uploader holds the file data that is not stored yet, and stores it as blocks.
type uploader struct {
	*env
	cache   *pageCache
	catalog *catalogView
	journal *journal
	stall   *stall
	session *session
	space   *space
	trash   *trash
	defrag  *defragmenter

	nextBlock uint64
	unstored  map[fsformat.BlockID]*block
	filling   map[stripeID]*block // filling holds the block to which writes to each stripe are appended.
	// dirtyBytes is the memory of the unstored blocks, and dirtyLength is the size of their content.
	dirtyBytes, dirtyLength int64
	carriedBytes            int64 // carriedBytes is the part of dirtyBytes that is in carried blocks.

	queue          []*block
	uploading      int
	uploadingBytes int
}

// block is a block that the mount has not stored yet. Unless the block is carried in journal slots (see carry.go), it
// belongs to the batch in which it was started.
type block struct {
	id      fsformat.BlockID
	stripe  stripeID
	data    []byte
	sealed  bool // sealed reports that data is final.
	done    bool // done reports that the block is stored, or that no extent refers to it.
	refused bool // refused reports that the store had no space for the block, even in its reserve.
	dropped bool // dropped reports that the block became garbage during a stall, and need not be stored.
	carried bool // carried reports that slots hold the data, and that a checkpoint stores the block; see carry.go.
	storing bool // storing reports that a checkpoint has begun to store the carried block.
	parts   int  // parts counts the parts of the carried block that have been added to slots.
}

// Limits on the blocks that are being uploaded.
const (
	maxUploads     = 32
	maxUploadBytes = 24 << 20
)

// appendToBlock stores data for a stripe in memory, and returns the extent that maps it to offset off.
// sizeHint is the size that a new block is expected to reach.
func (u *uploader) appendToBlock(s stripeID, off int, data []byte, sizeHint int) fsformat.Extent {
	limit := int(u.cfg.Super.StripeSize)
	b := u.filling[s]
	if b != nil && (len(b.data)+len(data) > limit || b.carried && !u.mayCarry(u.journal.batch, len(data))) {
		u.sealBlock(b)
		b = nil
	}
	if b == nil {
		b = u.startBlock(s)
		u.filling[s] = b
	}
	e := fsformat.Extent{Off: off, Len: len(data), Block: b.id, BlockOff: len(b.data)}
	content := b.data
	if need := len(content) + len(data); need > cap(content) {
		size := max(4*cap(content), sizeHint)
		if b.carried {
			size = 2 * cap(content)
		}
		content = append(u.allocate(min(max(need, size), limit)), content...)
	}
	u.setBlockData(b, append(content, data...))
	if b.carried {
		u.journal.batch.carry(b, e.BlockOff)
	}
	if len(b.data) == limit {
		u.sealBlock(b)
	}
	return e
}

// allocate returns an empty slice with the given capacity.
func (u *uploader) allocate(size int) []byte {
	if u.cfg.NewBlock != nil && size == int(u.cfg.Super.StripeSize) {
		return u.cfg.NewBlock(u.cfg.MaxDirty)
	}
	return make([]byte, 0, size)
}

// nextBlockID returns the ID that startBlock assigns next.
func (u *uploader) nextBlockID() fsformat.BlockID {
	return fsformat.BlockID{Session: u.session.id, Seq: u.nextBlock}
}

func (u *uploader) startBlock(s stripeID) *block {
	b := &block{id: u.nextBlockID(), stripe: s}
	u.nextBlock++
	u.unstored[b.id] = b
	batch := u.journal.extendBatch(0)
	batch.blocks = append(batch.blocks, b)
	return b
}

func (u *uploader) setBlockData(b *block, data []byte) {
	u.dirtyBytes += int64(cap(data) - cap(b.data))
	u.dirtyLength += int64(len(data) - len(b.data))
	if b.carried {
		u.carriedBytes += int64(cap(data) - cap(b.data))
	}
	b.data = data
}

// sealBlock ends the writes to a block, and starts its upload unless slots carry the block.
func (u *uploader) sealBlock(b *block) {
	if b.sealed {
		return
	}
	b.sealed = true
	if u.filling[b.stripe] == b {
		delete(u.filling, b.stripe)
	}
	if b.carried {
		return
	}
	u.queue = append(u.queue, b)
	u.startUploads()
	u.defrag.check(b.stripe)
}

// freeBlock handles a block to which no extent refers any more.
func (u *uploader) freeBlock(id fsformat.BlockID, due bool) {
	if b := u.unstored[id]; b != nil && b.carried {
		u.sealBlock(b) // The committed rows need the block until the batch is committed.
		if mutant.On(mutant.DropCarriedBeforeCommit) {
			u.dropCarried(fsformat.Garbage{Blocks: []fsformat.BlockID{id}})
		}
	} else if b != nil && !b.sealed {
		b.sealed = true
		delete(u.filling, b.stripe)
		u.forgetBlock(b)
		return
	}
	g := u.journal.garbage(due)
	g.Blocks = append(g.Blocks, id)
}

func (u *uploader) forgetBlock(b *block) {
	b.done = true
	u.setBlockData(b, nil)
	delete(u.unstored, b.id)
}

// mayUpload reports whether another upload may start. While the store refuses blocks, one block at a time is enough
// to find out whether there is space again.
func (u *uploader) mayUpload() bool {
	return u.uploading == 0 || !u.stall.active() && u.uploading < maxUploads && u.uploadingBytes < maxUploadBytes
}

func (u *uploader) startUploads() {
	for len(u.queue) > 0 && u.mayUpload() {
		b := u.queue[0]
		u.queue = u.queue[1:]
		u.uploading++
		u.uploadingBytes += len(b.data)
		u.spawn(func(t *task) {
			done := b.dropped || u.upload(t, b)
			u.uploading--
			u.uploadingBytes -= len(b.data)
			if done {
				u.forgetBlock(b)
			} else {
				u.queue = append(u.queue, b)
			}
			u.startUploads()
		})
	}
}

// upload tries to store a block. If the store is full, the mount stops accepting data and tries again with a higher
// priority. If that fails too, upload begins a stall, pauses and returns false.
func (u *uploader) upload(t *task, b *block) bool {
	priorities := []Priority{Normal, Accepted}
	if b.refused {
		priorities = priorities[1:]
	}
	for _, priority := range priorities {
		r, asked := t.do(Request{Kind: Put, Key: b.id.Key(), Data: b.data, Priority: priority, Order: u.session.guess()})
		errno := r.Status.spaceErrno()
		if errno == 0 {
			u.stats.BlocksWritten++
			return true
		}
		if u.space.refuseGrowth(errno); priority == Accepted {
			u.noteRefusedBlock(b, errno, asked)
		}
	}
	t.wait(func() bool { return b.dropped }, u.now+u.cfg.pollInterval())
	return false
}

func (u *uploader) noteRefusedBlock(b *block, errno Errno, sent time.Duration) {
	if !u.stall.active() {
		u.emit(Event{Kind: StallBegan, Session: u.session.id, Err: errno})
		u.trash.wakeJanitor()
	}
	b.refused = true
	u.stall.noteRefusal(errno, sent)
}

// tooDirty reports whether writes must wait until more data is stored.
func (u *uploader) tooDirty() bool {
	return u.dirtyBytes >= u.cfg.MaxDirty || u.space.isLow() && u.dirtyLength >= max(u.space.certain()/dirtyShare, minDirty)
}
