package limit

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

var errEvicted = s3err.RequestTimeout.With("The body arrived too slowly while other uploads were waiting. Send it again, with fewer uploads at a time.")

// Body is a request body that fails when the client stalls. It also measures the speed of the
// client for a [Gate].
type Body struct {
	// Pass holds the rate limits of the request. It is nil until the request is admitted, and if no limit applies.
	Pass *Pass
	// metered reports whether the body is content that counts against Pass.
	metered bool

	from    io.ReadCloser
	control *http.ResponseController // The methods of this field fail only if there is no connection, as in tests.
	size    int64                    // size is the Content-Length, or -1.
	stall   time.Duration

	mu      sync.Mutex
	total   progress
	paced   progress  // paced is a snapshot of total, taken whenever the client has sent another paceBytes.
	reading time.Time // reading is the time at which the Read in progress began, or zero.
	err     error     // err is the error that ended the body, io.EOF if it is complete.
}

// progress counts the bytes that a client has sent and the time spent waiting for them.
type progress struct {
	bytes  int64
	waited time.Duration
}

func (p progress) since(earlier progress) progress {
	return progress{p.bytes - earlier.bytes, p.waited - earlier.waited}
}

// NewBody wraps the body of r. The argument stall is the stall timeout.
func NewBody(w http.ResponseWriter, r *http.Request, stall time.Duration) *Body {
	b := &Body{from: r.Body, control: http.NewResponseController(w), size: r.ContentLength, stall: stall}
	if b.size == 0 {
		b.err = io.EOF
	}
	return b
}

// Received returns the number of bytes that were read.
func (b *Body) Received() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total.bytes
}

// Read implements [io.Reader].
func (b *Body) Read(p []byte) (int, error) {
	if !b.metered {
		return b.read(p)
	}
	n, err := b.read(p[:min(len(p), b.Pass.portion)])
	return n, cmp.Or(b.Pass.move(n), err) // The pause lies between two reads, so it does not count as a stall.
}

func (b *Body) read(p []byte) (int, error) {
	if err := b.beginRead(); err != nil {
		return 0, err
	}
	n, err := b.from.Read(p)
	return n, b.endRead(n, err)
}

func (b *Body) beginRead() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	// After the end of the body, package http reads the connection to notice a disconnect. A
	// deadline would end that read and cancel the request.
	if b.err == nil {
		b.reading = time.Now()
		_ = b.control.SetReadDeadline(b.reading.Add(b.stall - b.total.since(b.paced).waited))
	}
	return b.err
}

func (b *Body) endRead(n int, err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total.bytes += int64(n)
	b.total.waited += time.Since(b.reading)
	b.reading = time.Time{}
	if b.total.since(b.paced).bytes >= paceBytes {
		b.paced = b.total
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = s3err.RequestTimeout.Because(err)
	}
	if b.err == nil {
		b.err = err
	}
	return b.err
}

// Close implements [io.Closer]. It does nothing, because package http closes the wrapped body.
func (*Body) Close() error { return nil }

// state returns the progress, including a Read that is blocked, and the error that ended the body.
func (b *Body) state() (progress, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.total
	if !b.reading.IsZero() {
		p.waited += time.Since(b.reading)
	}
	return p, b.err
}

// evict makes the current and all later reads fail, unless the body has ended.
func (b *Body) evict() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == nil {
		b.err = errEvicted
		_ = b.control.SetReadDeadline(time.Now())
	}
}
