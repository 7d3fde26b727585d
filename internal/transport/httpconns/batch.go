package httpconns

import (
	"io"
	"net"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/base/buffer"
)

const (
	// maxRecord is the largest payload of a TLS record.
	maxRecord = 16 << 10
	// minBatched is the shortest write whose records are collected. The buffer then adds about a quarter to the memory
	// that the caller holds while it waits for a slow client.
	minBatched = 4 * batchSize
	batchSize  = 256 << 10
	// crowdedWait is the shortest wait for a CPU that shows that all CPUs are busy.
	crowdedWait = 100 * time.Microsecond
)

// batchConn is the connection below TLS. Package tls sends each record with its own system call, which costs a large download
// as much CPU time as its encryption. A batchConn collects the records of a long write instead.
type batchConn struct {
	net.Conn
	expectsMore atomic.Bool

	// Only Write uses these fields, and package tls serializes those calls.
	pending   *buffer.Buffer // pending holds the collected records, or is nil.
	isCrowded bool           // isCrowded reports that the last call of yield had to wait.
}

// writeThrough writes p to the TLS connection above c. The last record flushes the batch, so that every wait for the
// client happens inside package tls, whose Close interrupts such a wait.
func (c *batchConn) writeThrough(secure io.Writer, p []byte) (int, error) {
	c.expectsMore.Store(true)
	n, err := secure.Write(p[:(len(p)-1)/maxRecord*maxRecord])
	c.expectsMore.Store(false)
	if err != nil {
		return n, err
	}
	last, err := secure.Write(p[n:])
	return n + last, err
}

// Write implements [net.Conn].
func (c *batchConn) Write(record []byte) (int, error) {
	expectsMore := c.expectsMore.Load()
	if expectsMore && (c.pending == nil || c.isCrowded) {
		c.yield()
	}
	if c.pending == nil {
		if !expectsMore {
			return c.Conn.Write(record)
		}
		c.pending = buffer.New(batchSize)
		c.pending.B = c.pending.B[:0]
	}
	c.pending.B = append(c.pending.B, record...)
	if expectsMore && len(c.pending.B) < batchSize-maxRecord {
		return len(record), nil
	}
	_, err := c.Conn.Write(c.pending.B)
	c.pending.Free()
	c.pending = nil
	if err != nil {
		return 0, err
	}
	return len(record), nil
}

// yield lets other goroutines run. A download to a fast client never blocks, so it would use its whole time slice. An upload
// passes through many goroutines, and each of them would wait for the time slices of all downloads.
// While all CPUs are busy, Write yields before each record. Otherwise a yield only costs the wakeup of a thread, so Write
// yields once for each batch.
func (c *batchConn) yield() {
	began := time.Now()
	runtime.Gosched()
	c.isCrowded = time.Since(began) >= crowdedWait
}
