package s3store

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/transport/network"
)

const (
	dialTimeout  = 10 * time.Second
	idleTimeout  = 30 * time.Second
	maxIdleConns = 256
	// bufferSize is the size of each connection's buffers, and the most that a body transfers between two checks
	// of the bandwidth limit.
	bufferSize = 64 << 10

	// assemblyFactor extends the stall timeout while a store joins the parts of an upload or copies an object. Some
	// stores send nothing during that work.
	assemblyFactor = 10

	minPause = 100 * time.Millisecond // minPause is the pause after the first throttling response.
	maxPause = 10 * time.Second
)

// transport is the [http.RoundTripper] below minio-go.
type transport struct {
	base    *http.Transport
	stall   time.Duration
	limiter *rate.Limiter // limiter is nil if the bandwidth is unlimited.
	sending func()        // sending is [Options.Sending].

	mu     sync.Mutex
	pause  time.Duration // pause is the length of the latest pause. Each accepted request halves it.
	resume time.Time     // resume is the end of the latest pause.
}

func newTransport(n network.Network, config *tls.Config, o Options) *transport {
	t := &transport{sending: o.Sending, stall: cmp.Or(o.Stall, defaultStall), base: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: network.DialWithin(n, dialTimeout),
		TLSClientConfig: config, TLSHandshakeTimeout: dialTimeout,
		MaxIdleConns: maxIdleConns, MaxIdleConnsPerHost: maxIdleConns, IdleConnTimeout: idleTimeout,
		ReadBufferSize: bufferSize, WriteBufferSize: bufferSize,
		DisableCompression: true, // An object that is stored with gzip must arrive unchanged.
	}}
	if o.BytesPerSecond > 0 {
		// A burst of at most a tenth of a second keeps a slow connection from looking idle to the store.
		t.limiter = rate.NewLimiter(rate.Limit(o.BytesPerSecond), int(min(bufferSize, o.BytesPerSecond/10+1)))
	}
	return t
}

// RoundTrip sends one attempt of a request. For an object, it returns the content and the headers as they were stored.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	res, err := t.send(resigned(req))
	if err != nil || !isObject(req, res) {
		return res, err
	}
	if res, err = t.undoDecompression(req, res); err == nil {
		repairHeaders(req.Context(), res.Header)
	}
	return res, err
}

// send sends one request.
func (t *transport) send(req *http.Request) (*http.Response, error) {
	if err := t.awaitResume(req.Context()); err != nil {
		if req.Body != nil {
			_ = req.Body.Close() // The cancellation is the error to report.
		}
		return nil, err
	}
	x := t.begin(req)
	out := req.WithContext(x.ctx)
	if req.Body != nil && req.Body != http.NoBody {
		sent := &requestBody{x: x, body: req.Body, unread: req.ContentLength, sending: t.sending}
		defer sent.detach()
		out.Body = sent
	}
	res, err := t.base.RoundTrip(out)
	if err != nil {
		err = x.cause(err)
		x.end()
		return nil, err
	}
	x.timer.Stop()
	res.Body = &responseBody{x, res.Body}
	if err := inspect(req, res); err != nil {
		_ = res.Body.Close() // The response is discarded.
		return nil, err
	}
	t.observe(res, time.Now())
	return res, nil
}

// awaitResume waits for the end of the current pause.
func (t *transport) awaitResume(ctx context.Context) error {
	t.mu.Lock()
	left := time.Until(t.resume)
	t.mu.Unlock()
	if left <= 0 {
		return nil
	}
	if !wait.For(ctx, left) {
		return ctx.Err()
	}
	return nil
}

// observe starts a pause if the store is throttling. Throttling responses to concurrent requests count as one.
func (t *transport) observe(res *http.Response, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case res.StatusCode != http.StatusServiceUnavailable && res.StatusCode != http.StatusTooManyRequests:
		t.pause /= 2
	case now.After(t.resume):
		seconds, _ := strconv.ParseUint(res.Header.Get("Retry-After"), 10, 16) // A missing or malformed header counts as 0.
		first := max(minPause, time.Duration(seconds)*time.Second)
		t.pause = backoff.Policy{First: first, Max: maxPause}.Next(t.pause)
		t.resume = now.Add(t.pause)
	}
}

// exchange is one attempt with its stall timer. The timer runs only while the attempt waits for the store. It
// does not run while the attempt waits for the caller or for the bandwidth limit.
type exchange struct {
	limiter *rate.Limiter
	stall   time.Duration
	ctx     context.Context
	cancel  context.CancelCauseFunc
	timer   *time.Timer
}

// stallError reports that the store made no progress for the given time.
type stallError time.Duration

func (e stallError) Error() string { return fmt.Sprintf("no progress for %v", time.Duration(e)) }

func (t *transport) begin(req *http.Request) *exchange {
	x := &exchange{limiter: t.limiter, stall: t.stall}
	if req.Method == http.MethodPost && req.URL.Query().Has("uploadId") || req.Header.Get("X-Amz-Copy-Source") != "" {
		x.stall *= assemblyFactor
	}
	x.ctx, x.cancel = context.WithCancelCause(req.Context())
	x.timer = time.AfterFunc(x.stall, func() { x.cancel(stallError(x.stall)) })
	return x
}

func (x *exchange) end() {
	x.timer.Stop()
	x.cancel(nil)
}

// cause replaces the cancellation of a stalled attempt with the reason.
func (x *exchange) cause(err error) error {
	if stalled, ok := context.Cause(x.ctx).(stallError); ok && err != nil && err != io.EOF {
		return stalled
	}
	return err
}

// portion shortens a buffer to what the bandwidth limit can grant at once.
func (x *exchange) portion(p []byte) []byte {
	if x.limiter == nil {
		return p
	}
	return p[:min(len(p), x.limiter.Burst())]
}

// pay waits until the bandwidth limit allows n more bytes.
func (x *exchange) pay(n int) error {
	if x.limiter == nil || n == 0 {
		return nil
	}
	return x.limiter.WaitN(x.ctx, n)
}

// requestBody is the body of one attempt.
type requestBody struct {
	x       *exchange
	sending func() // sending may be nil.

	mu     wait.Mutex
	body   io.ReadCloser // body is nil after detach.
	unread int64         // unread is negative if the length is unknown.
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.body == nil && b.unread == 0 { // Package http reads once more to find EOF, possibly after the response has arrived.
		return 0, io.EOF
	}
	if b.body == nil {
		return 0, http.ErrBodyReadAfterClose
	}
	b.x.timer.Stop()
	defer b.x.timer.Reset(b.x.stall)
	n, err := b.body.Read(b.x.portion(p))
	b.unread -= int64(n)
	if b.sending != nil && n > 0 {
		b.sending()
	}
	return n, cmp.Or(b.x.pay(n), err)
}

func (b *requestBody) Close() error { return nil }

// detach ends the use of the body. Package http can still be sending when a response arrives, but minio-go
// rewinds the same reader for its next attempt.
func (b *requestBody) detach() {
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.body.Close() // A reader has nothing to flush.
	b.body = nil
	b.x.timer.Stop()
}

// responseBody is the body of a response.
type responseBody struct {
	x    *exchange
	body io.ReadCloser
}

func (b *responseBody) Read(p []byte) (int, error) {
	b.x.timer.Reset(b.x.stall)
	n, err := b.body.Read(b.x.portion(p))
	b.x.timer.Stop()
	return n, b.x.cause(cmp.Or(b.x.pay(n), err))
}

func (b *responseBody) Close() error {
	defer b.x.end()
	return b.body.Close()
}
