package mount

import (
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// uploads holds the file data that is not stored yet.
type uploads struct {
	nextBlock uint64
	unstored  map[fsformat.BlockID]*block
	filling   map[stripeID]*block // filling holds the block to which writes to each stripe are appended.
	// dirtyBytes is the memory of the unstored blocks, and dirtyLength is the size of their content.
	dirtyBytes, dirtyLength int64
	carriedBytes            int64 // carriedBytes is the part of dirtyBytes that is in carried blocks.

	uploadQueue    []*block
	uploading      int
	uploadingBytes int
}

// block is a block that the mount has not stored yet. Unless slots carry the block, it belongs to the batch in
// which it was started.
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
func (m *Machine) appendToBlock(s stripeID, off int, data []byte, sizeHint int) fsformat.Extent {
	limit := int(m.cfg.Super.StripeSize)
	b := m.filling[s]
	if b != nil && (len(b.data)+len(data) > limit || b.carried && !m.mayCarry(m.batch, len(data))) {
		m.sealBlock(b)
		b = nil
	}
	if b == nil {
		b = m.startBlock(s)
		m.filling[s] = b
	}
	e := fsformat.Extent{Off: off, Len: len(data), Block: b.id, BlockOff: len(b.data)}
	content := b.data
	if need := len(content) + len(data); need > cap(content) {
		size := max(4*cap(content), sizeHint)
		if b.carried {
			size = 2 * cap(content)
		}
		content = append(make([]byte, 0, min(max(need, size), limit)), content...)
	}
	m.setBlockData(b, append(content, data...))
	if b.carried {
		m.batch.carry(b, e.BlockOff)
	}
	if len(b.data) == limit {
		m.sealBlock(b)
	}
	return e
}

func (m *Machine) startBlock(s stripeID) *block {
	b := &block{id: fsformat.BlockID{Session: m.id, Seq: m.nextBlock}, stripe: s}
	m.nextBlock++
	m.unstored[b.id] = b
	batch := m.extendBatch(0)
	batch.blocks = append(batch.blocks, b)
	return b
}

func (m *Machine) setBlockData(b *block, data []byte) {
	m.dirtyBytes += int64(cap(data) - cap(b.data))
	m.dirtyLength += int64(len(data) - len(b.data))
	if b.carried {
		m.carriedBytes += int64(cap(data) - cap(b.data))
	}
	b.data = data
}

// sealBlock ends the writes to a block, and starts its upload unless slots carry the block.
func (m *Machine) sealBlock(b *block) {
	if b.sealed {
		return
	}
	b.sealed = true
	if m.filling[b.stripe] == b {
		delete(m.filling, b.stripe)
	}
	if b.carried {
		return
	}
	m.uploadQueue = append(m.uploadQueue, b)
	m.startUploads()
	m.checkFragmentation(b.stripe)
}

// freeBlock handles a block to which no extent refers any more.
func (m *Machine) freeBlock(id fsformat.BlockID, due bool) {
	if b := m.unstored[id]; b != nil && b.carried {
		m.sealBlock(b) // The committed rows need the block until the batch is committed.
		if mutant.On(mutant.DropCarriedBeforeCommit) {
			m.dropCarried(fsformat.Garbage{Blocks: []fsformat.BlockID{id}})
		}
	} else if b != nil && !b.sealed {
		b.sealed = true
		delete(m.filling, b.stripe)
		m.forgetBlock(b)
		return
	}
	g := m.garbage(due)
	g.Blocks = append(g.Blocks, id)
}

func (m *Machine) forgetBlock(b *block) {
	b.done = true
	m.setBlockData(b, nil)
	delete(m.unstored, b.id)
}

// mayUpload reports whether another upload may start. While the store refuses blocks, one block at a time is enough
// to find out whether there is space again.
func (m *Machine) mayUpload() bool {
	return m.uploading == 0 || !m.isStalled() && m.uploading < maxUploads && m.uploadingBytes < maxUploadBytes
}

func (m *Machine) startUploads() {
	for len(m.uploadQueue) > 0 && m.mayUpload() {
		b := m.uploadQueue[0]
		m.uploadQueue = m.uploadQueue[1:]
		m.uploading++
		m.uploadingBytes += len(b.data)
		m.spawn(func(t *task) {
			done := b.dropped || m.upload(t, b)
			m.uploading--
			m.uploadingBytes -= len(b.data)
			if done {
				m.forgetBlock(b)
			} else {
				m.uploadQueue = append(m.uploadQueue, b)
			}
			m.startUploads()
		})
	}
}

// upload tries to store a block. If the store is full, the mount stops accepting data and tries again with a higher
// priority. If that fails too, upload begins a stall, pauses and returns false.
func (m *Machine) upload(t *task, b *block) bool {
	priorities := []Priority{Normal, Accepted}
	if b.refused {
		priorities = priorities[1:]
	}
	for _, priority := range priorities {
		r, asked := t.do(Request{Kind: Put, Key: b.id.Key(), Data: b.data, Priority: priority, Order: m.guess()})
		errno := r.Status.spaceErrno()
		if errno == 0 {
			m.stats.BlocksWritten++
			return true
		}
		if m.refuseGrowth(errno); priority == Accepted {
			m.noteRefusedBlock(b, errno, asked)
		}
	}
	t.wait(func() bool { return b.dropped }, m.now+m.cfg.pollInterval())
	return false
}
