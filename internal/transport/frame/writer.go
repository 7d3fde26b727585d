package frame

import (
	"cmp"
	"crypto/tls"
	"net"
	"sync/atomic"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/transport/nowait"
)

// Writer writes frames with few system calls. It uses one vectored write over
// plain TCP, and batches records over TLS.
type Writer struct {
	conn      net.Conn
	written   *atomic.Int64
	tcp       *nowait.Conn   // set for plain TCP, which supports vectored writes
	records   *recordConn    // the connection under TLS, if any
	recordBuf *buffer.Buffer // buffer for a record that spans several slices
}

// Init sets the connection to write to, and a counter of the bytes written.
func (w *Writer) Init(conn net.Conn, written *atomic.Int64) {
	w.conn, w.written = conn, written
	switch c := conn.(type) {
	case *net.TCPConn:
		w.tcp = nowait.Wrap(c)
		w.conn = w.tcp
	case *tls.Conn:
		w.records, _ = unwrapConn[*recordConn](c.NetConn())
	}
}

// Write writes b.
func (w *Writer) Write(b []byte) error {
	if w.records != nil && len(b) > maxRecord {
		return w.writeRecords(b)
	}
	return w.write(b)
}

// WriteAll writes the slices in order. It may modify the slices argument.
func (w *Writer) WriteAll(slices net.Buffers) error {
	if w.tcp == nil {
		return w.writeRecords(slices...)
	}
	n, err := w.tcp.WriteAll(slices)
	w.written.Add(int64(n))
	return err
}

// writeRecords writes the slices over TLS and batches the records, because
// every system call ends in a short packet and wakes the receiver.
func (w *Writer) writeRecords(slices ...[]byte) error {
	if w.records == nil {
		return w.join(slices)
	}
	size := 0
	for _, s := range slices {
		size += len(s)
	}
	w.records.cork(size)
	err := w.join(slices)
	return cmp.Or(err, w.records.uncork())
}

// join writes the slices as full-size TLS records. Separate writes would end a record after each
// slice, however short. join copies only the records that span several slices.
func (w *Writer) join(slices [][]byte) error {
	if w.recordBuf == nil {
		w.recordBuf = buffer.New(maxRecord)
	}
	begun := w.recordBuf.B[:0]
	for _, s := range slices {
		if len(begun) > 0 {
			n := min(len(s), maxRecord-len(begun))
			if begun, s = append(begun, s[:n]...), s[n:]; len(begun) < maxRecord {
				continue
			}
		}
		whole := len(s) - len(s)%maxRecord
		if err := w.write(begun, s[:whole]); err != nil {
			return err
		}
		begun = append(begun[:0], s[whole:]...)
	}
	return w.write(begun)
}

// write writes each non-empty part to the connection.
func (w *Writer) write(parts ...[]byte) error {
	for _, p := range parts {
		if len(p) == 0 {
			continue
		}
		n, err := w.conn.Write(p)
		w.written.Add(int64(n))
		if err != nil {
			return err
		}
	}
	return nil
}

// ReleaseBuffer returns the buffer to its pool until the next write.
func (w *Writer) ReleaseBuffer() {
	w.recordBuf.Free()
	w.recordBuf = nil
}
