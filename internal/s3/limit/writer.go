package limit

import (
	"errors"
	"io"
	"net/http"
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
	expects bool // expects reports whether the client asked for 100 Continue.
	closing bool // closing reports whether the response announced the end of the connection.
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
	n, err := w.ResponseWriter.Write(b)
	w.Sent += int64(n)
	return n, err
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
	_ = control.SetReadDeadline(time.Now()) // Package http would wait for the rest without a limit.
}
