package console

import (
	"io"
	"net/http"
	"time"
)

// stallTimeout ends a transfer that makes no progress. A transfer that makes progress has no time limit.
const stallTimeout = 2 * time.Minute

// streamWriter extends the write deadline with each write, and records whether the response has begun.
type streamWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	begun   bool
}

func newStreamWriter(w http.ResponseWriter) *streamWriter {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // If the connection is broken, the next read fails too.
	return &streamWriter{ResponseWriter: w, control: control}
}

func (w *streamWriter) extend() {
	w.begun = true
	_ = w.control.SetWriteDeadline(time.Now().Add(stallTimeout)) // If the connection is broken, the write fails too.
}

// WriteHeader begins the response.
func (w *streamWriter) WriteHeader(status int) {
	w.extend()
	w.ResponseWriter.WriteHeader(status)
}

// Write sends a part of the response.
func (w *streamWriter) Write(b []byte) (int, error) {
	w.extend()
	return w.ResponseWriter.Write(b)
}

// Unwrap lets an [http.ResponseController] reach the connection.
func (w *streamWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// streamBody limits the time of each read of a request's body.
type streamBody struct {
	io.ReadCloser
	control *http.ResponseController
}

// Read reads a part of the body. It clears the deadline afterwards, because an expired deadline would
// cancel the request while the handler is still storing the content.
func (b *streamBody) Read(p []byte) (int, error) {
	_ = b.control.SetReadDeadline(time.Now().Add(stallTimeout)) // If the connection is broken, the read fails too.
	n, err := b.ReadCloser.Read(p)
	if err == nil || err == io.EOF {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
