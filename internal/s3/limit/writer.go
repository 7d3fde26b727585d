package limit

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	// maxDrain is the largest unread body that is discarded to keep the connection.
	maxDrain = 256 << 10
	// lingerIdle and lingerTotal bound how long an unwanted body is discarded.
	lingerIdle  = time.Second
	lingerTotal = 10 * time.Second
)

// Writer is a response that can be sent before the request body has been read.
type Writer struct {
	http.ResponseWriter
	Status int   // Status is the status that was written, or 0.
	Sent   int64 // Sent is the number of bytes of the body that were written.

	body    *Body
	expects bool // expects is true if the client asked for 100 Continue.
	closing bool // closing reports whether the response announced the end of the connection.

	mu      sync.Mutex
	writing time.Time     // writing is the time at which the Write in progress began, or zero.
	wrote   time.Duration // wrote is the total duration of the finished writes.
}

// NewWriter wraps the response to r, whose body is read through body.
func NewWriter(w http.ResponseWriter, r *http.Request, body *Body) *Writer {
	return &Writer{ResponseWriter: w, body: body, expects: r.Header.Get("Expect") != ""}
}

// WriteHeader implements [http.ResponseWriter]. If some of the request body is unread, the
// connection is kept only when the rest is small and the client is certain to send it.
func (w *Writer) WriteHeader(status int) {
	w.Status = status
	if !w.drain() {
		w.closing = true
		w.Header().Set("Connection", "close")
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements [http.ResponseWriter].
func (w *Writer) Write(b []byte) (int, error) {
	if w.Status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	w.mu.Lock()
	w.writing = time.Now()
	w.mu.Unlock()
	n, err := w.ResponseWriter.Write(b)
	w.Sent += int64(n)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wrote += time.Since(w.writing)
	w.writing = time.Time{}
	return n, err
}

// waited returns the time spent waiting for the client, including a Write that is blocked.
func (w *Writer) waited() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.writing.IsZero() {
		return w.wrote
	}
	return w.wrote + time.Since(w.writing)
}

// drain discards the rest of the request body if it is short, and reports whether the body has
// ended.
func (w *Writer) drain() bool {
	read, err := w.body.state()
	if err == nil && (!w.expects || read.bytes > 0) && w.body.size-read.bytes < maxDrain {
		_ = w.body.control.SetReadDeadline(time.Now().Add(lingerIdle))
		_, err = io.CopyN(io.Discard, w.body.from, maxDrain)
	}
	return errors.Is(err, io.EOF)
}

// FlushError sends the buffered part of the response.
func (w *Writer) FlushError() error { return w.body.control.Flush() }

// Finish must be called when the response is complete. If the connection is about to close,
// Finish sends the response and discards input for a short time. Closing a socket with unread
// input resets the connection, and a client that is still sending would lose the response.
func (w *Writer) Finish() {
	if !w.closing {
		return
	}
	control, end := w.body.control, time.Now().Add(lingerTotal)
	if control.Flush() == nil {
		for time.Now().Before(end) && control.SetReadDeadline(time.Now().Add(lingerIdle)) == nil {
			if _, err := io.CopyN(io.Discard, w.body.from, 8<<10); err != nil {
				break
			}
		}
	}
	_ = control.SetReadDeadline(time.Now()) // Package http would wait for the rest of the body without a time limit.
}
