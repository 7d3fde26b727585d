// Package md5batch computes the MD5 sums of concurrent uploads together.
//
// Each step of MD5 depends on the previous step, so a single sum cannot use vector instructions. With AVX2,
// eight independent sums take only a little longer than a single sum. A long write works as follows:
//
//  1. The write joins the open batch. If no batch is open, the write opens a batch and becomes its leader.
//  2. The leader yields the CPU, so that other uploads that are ready to run can join.
//  3. The leader closes the batch and hashes the blocks of all members, while the members wait.
//  4. Each member hashes its remaining bytes with package crypto/md5.
//
// A leader never waits for a timer or for the network, so batches form only when uploads compete for CPUs.
//
// If at least two CPUs are available per upload, the uploads form no batches. Each upload passes a copy of its content to
// a goroutine, which computes the MD5. The upload meanwhile reads its next bytes and computes its other checksums.
//
// A Reader has at most one goroutine, and keeps no reference to the caller's memory after a call returns. One lock
// guards the open batch, and no other code is called while the lock is held.
package md5batch

import (
	"bytes"
	"crypto/md5"
	"encoding"
	"encoding/binary"
	"hash"
	"io"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/invariant"
)

const (
	// lanes is the number of sums that fit in a vector register.
	lanes = 8
	// minBatched is the length of the shortest write that is worth a goroutine switch.
	minBatched = 64 << 10
	// maxBatched limits how many bytes a Reader collects before it hashes them, so that they are still in the CPU cache.
	maxBatched = 256 << 10
)

// Reader computes the MD5 of the bytes that are read through it. A Reader is not safe for concurrent use.
type Reader struct {
	from io.Reader
	md5  savedHash
	size int64
	// hashing tracks the goroutine that updates md5. Wait for it before using md5.
	hashing sync.WaitGroup
}

// savedHash is a hash whose state can be saved and restored.
type savedHash interface {
	hash.Hash
	encoding.BinaryAppender
	encoding.BinaryUnmarshaler
}

func newHash() savedHash { return md5.New().(savedHash) }

// NewReader returns a Reader that reads from r.
func NewReader(r io.Reader) *Reader { return &Reader{from: r, md5: newHash()} }

// Sum returns the MD5 of the bytes read so far.
func (r *Reader) Sum() []byte {
	r.hashing.Wait()
	return r.md5.Sum(nil)
}

// canBatch reports whether batches work with this CPU and this release of Go.
var canBatch = sync.OnceValue(func() bool { return hasLanes && batchIsCorrect(newHash) })

// longReads counts the calls of [Reader.Read] in progress that have a long buffer.
var longReads atomic.Int32

// cpus is the number of CPUs that the process may use.
var cpus = runtime.GOMAXPROCS(0)

// Read implements [io.Reader]. With a long buffer, Read may wait for up to 256 KiB, so that the members of a batch have
// equal lengths, and a goroutine has enough work.
func (r *Reader) Read(p []byte) (n int, err error) {
	hasSpareCPU, isShared := false, false
	if len(p) >= minBatched {
		uploads := int(longReads.Add(1))
		defer longReads.Add(-1)
		hasSpareCPU, isShared = 2*uploads <= cpus, uploads > 1 && canBatch()
	}
	if hasSpareCPU || isShared {
		n, err = fill(r.from, p[:min(len(p), maxBatched)])
	} else {
		n, err = r.from.Read(p)
	}
	r.hashing.Wait()
	switch {
	case n >= minBatched && hasSpareCPU:
		r.writeInBackground(p[:n])
	case n >= minBatched && isShared:
		r.writeInBatch(p[:n])
	default:
		r.md5.Write(p[:n])
	}
	r.size += int64(n)
	return n, err
}

// writeInBackground starts to add p to the sum.
func (r *Reader) writeInBackground(p []byte) {
	content := buffer.New(len(p))
	copy(content.B, p)
	r.hashing.Go(func() {
		defer content.Free()
		r.md5.Write(content.B)
	})
}

// fill reads until p is full, or until a read fails or returns nothing. Unlike [io.ReadFull], fill
// returns the reader's error unchanged, even if p is full.
func fill(r io.Reader, p []byte) (n int, err error) {
	for {
		got, err := r.Read(p[n:])
		n += got
		if n == len(p) || got == 0 || err != nil {
			return n, err
		}
	}
}

// writeInBatch adds p to the sum. The length of p must be at least minBatched.
func (r *Reader) writeInBatch(p []byte) {
	toBoundary := -r.size & (md5.BlockSize - 1)
	r.md5.Write(p[:toBoundary])
	m := &member{md5: r.md5, rest: p[toBoundary:]}
	if b, leads := join(m); leads {
		b.gather()
		hashTogether(b.members)
		b.hashing.Unlock()
	} else {
		b.hashing.RLock()
		defer b.hashing.RUnlock()
	}
	r.md5.Write(m.rest)
}

// member is one write in a batch. The leader owns the member until the batch is done.
type member struct {
	md5  savedHash // md5 has hashed a whole number of blocks.
	rest []byte    // rest holds the bytes that have not been hashed.
}

// batch is a set of writes that are hashed together.
type batch struct {
	members []*member // guarded by open.mu while the batch is open
	// hashing is locked from the creation of the batch until the leader has hashed the batch. A channel would fail in
	// tests, where a batch can have members from several bubbles of testing/synctest.
	hashing sync.RWMutex
}

// open holds the batch that accepts members, or nil.
var open struct {
	mu    sync.Mutex
	batch *batch
}

// join adds a member to the open batch. It reports whether the member has opened the batch.
func join(m *member) (b *batch, leads bool) {
	open.mu.Lock()
	defer open.mu.Unlock()
	if open.batch == nil {
		open.batch = &batch{members: make([]*member, 0, lanes)}
		open.batch.hashing.Lock()
	}
	b = open.batch
	b.members = append(b.members, m)
	if len(b.members) == lanes {
		open.batch = nil
	}
	return b, len(b.members) == 1
}

// gather yields the CPU for as long as the batch grows, and then closes the batch.
func (b *batch) gather() {
	for size, closed := 1, false; !closed; {
		runtime.Gosched()
		open.mu.Lock()
		if open.batch == b && len(b.members) == size {
			open.batch = nil
		}
		size, closed = len(b.members), open.batch != b
		open.mu.Unlock()
	}
}

// The saved state of crypto/md5 has a magic string, four words, a partial block and the length. Go keeps
// this format compatible between releases.
const (
	wordsAt   = len("md5\x01")
	lengthAt  = wordsAt + md5.Size + md5.BlockSize
	savedSize = lengthAt + 8
)

// batchIsCorrect reports whether a sample batch gives the same sums as crypto/md5. A release build checks no
// invariants, so a change of the saved state would otherwise cause wrong sums.
func batchIsCorrect(newHash func() savedHash) bool {
	if b, err := newHash().AppendBinary(nil); err != nil || len(b) != savedSize {
		return false
	}
	sample := make([]byte, 4*md5.BlockSize)
	for i := range sample {
		sample[i] = byte(i)
	}
	var members []*member
	for lane := range lanes {
		m := &member{md5: newHash(), rest: sample[lane+md5.BlockSize:]}
		m.md5.Write(sample[lane:][:md5.BlockSize])
		members = append(members, m)
	}
	hashTogether(members)
	for lane, m := range members {
		m.md5.Write(m.rest)
		if want := md5.Sum(sample[lane:]); !bytes.Equal(m.md5.Sum(nil), want[:]) {
			return false
		}
	}
	return true
}

// hashTogether hashes as many blocks of each member as the shortest member has. It does nothing for a single
// member, for which crypto/md5 is faster.
func hashTogether(members []*member) {
	if len(members) < 2 {
		return
	}
	n := len(members[0].rest)
	for _, m := range members {
		n = min(n, len(m.rest))
	}
	n -= n % md5.BlockSize
	var (
		saved [lanes][savedSize]byte
		words [4][lanes]uint32
		data  [lanes]*byte
	)
	for lane, m := range members {
		b, err := m.md5.AppendBinary(saved[lane][:0])
		invariant.Check(err == nil && len(b) == savedSize, "crypto/md5 saves its state in the known format")
		for i := range words {
			words[i][lane] = binary.BigEndian.Uint32(b[wordsAt+4*i:])
		}
	}
	for at := 0; at < n; at += minBatched { // The runtime cannot preempt assembly code, so each call is short.
		for lane := range data {
			data[lane] = &members[lane%len(members)].rest[at] // Spare lanes repeat a member, and their results are ignored.
		}
		hashLanes(&words, &data, min(minBatched, n-at))
	}
	for lane, m := range members {
		b := saved[lane][:]
		for i := range words {
			binary.BigEndian.PutUint32(b[wordsAt+4*i:], words[i][lane])
		}
		binary.BigEndian.PutUint64(b[lengthAt:], binary.BigEndian.Uint64(b[lengthAt:])+uint64(n))
		err := m.md5.UnmarshalBinary(b)
		invariant.Check(err == nil, "crypto/md5 restores the state that it has saved")
		m.rest = m.rest[n:]
	}
}
