package accesslog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const (
	defaultInterval = time.Minute
	// closeTimeout limits how long Close delivers lines, and closeLookupTimeout limits how long it reads settings. Most
	// buckets have no logging, so a lookup must not delay the shutdown of a node that has lost its quorum.
	closeTimeout       = 10 * time.Second
	closeLookupTimeout = 3 * time.Second
	// closeGapsTimeout is the extra time that Close has to store the gaps, including gaps caused by closeTimeout.
	closeGapsTimeout = time.Second

	maxSettings = 10_000   // maxSettings is the number of entries in one generation of the settings cache.
	maxLookups  = 4096     // maxLookups limits the buckets with held lines.
	maxHeld     = 16 << 20 // maxHeld limits the bytes of all held lines.
)

var retries = backoff.Policy{First: time.Second, Max: 30 * time.Second}

var (
	errOverflow = errors.New("requests arrive faster than their lines can be delivered; check the target bucket with foci doctor")
	errLookups  = errors.New("too many buckets wait for their logging settings to be read; check the cluster with foci doctor")
	errStopped  = errors.New("the request ended after the gateway had stopped")
)

// storage is the set of cluster operations that a Logger needs.
type storage interface {
	// enabled reports whether the process has a layout, without which it cannot read any setting. It does no I/O.
	enabled() bool
	// readForCache returns a bucket's record, or nil if logging is off. It may use a witness. Any error may be temporary.
	readForCache(ctx context.Context, bucket string) (*record, error)
	// deliver authorizes and stores a batch, and sets its name. It can be repeated unless it fails with a *refusal.
	deliver(ctx context.Context, b *batch) error
	// withdraw removes the delivered object n if the record's target bucket has been removed. It does so only if the
	// content of n still has the given MD5. It fails with a *refusal if the target has been removed and the object may
	// still exist.
	withdraw(ctx context.Context, r *record, n foci.Name, sum [md5.Size]byte) error
	// saveGaps stores the gaps of the buckets whose settings have not changed since the lines were lost. It can be
	// repeated after any error.
	saveGaps(ctx context.Context, gaps map[string]Gap) error
}

// Config holds the dependencies of a [Logger].
type Config struct {
	Session *client.Session
	Denied  func(rights.Principal) error // Denied returns an error for a client on the deny list.
	Log     *slog.Logger
	// Counters may be nil.
	Counters *Counters
	// Interval is how long a line waits for more lines before it is delivered. Zero means a minute.
	Interval time.Duration
}

// Logger collects and delivers the lines of one gateway. It is safe for concurrent use.
type Logger struct {
	cfg      Config
	storage  storage
	settings *ttlcache.Map[*record] // settings holds nil for a bucket without logging.
	slots    chan struct{}          // slots limits the concurrent deliveries.
	tasks    sync.WaitGroup

	// Close cancels these contexts in this order. The stopping context is canceled while mu is held.
	stopping, looking, delivering context.Context
	stop, endLookups, endDelivery context.CancelFunc

	mu          sync.Mutex // mu guards the following fields.
	held        map[string]*heldLines
	heldBytes   int
	queues      map[string]*queue
	queuedBytes int
	losses      map[lossKey]loss
	gaps        map[string]Gap // gaps holds the gaps that are not stored yet, by bucket.
	reporting   bool           // reporting reports whether a goroutine logs the losses.
}

// heldLines are the lines of a bucket whose setting is not in the cache.
type heldLines struct {
	lines   []heldLine
	dropped int // dropped counts the lines that did not fit. They are lost only if the bucket has logging.
}

type heldLine struct {
	began time.Time
	text  []byte
}

// New returns a Logger, which must be closed.
func New(cfg Config) *Logger { return newLogger(cfg, cluster{cfg.Session, cfg.Denied}) }

func newLogger(cfg Config, s storage) *Logger {
	cfg.Counters, cfg.Interval = cmp.Or(cfg.Counters, new(Counters)), cmp.Or(cfg.Interval, defaultInterval)
	l := &Logger{
		cfg: cfg, storage: s, settings: ttlcache.New[*record](maxSettings, reserved.CacheTime), slots: make(chan struct{}, maxDeliveries),
		held: map[string]*heldLines{}, queues: map[string]*queue{}, losses: map[lossKey]loss{}, gaps: map[string]Gap{},
	}
	l.stopping, l.stop = context.WithCancel(context.Background())
	l.looking, l.endLookups = context.WithCancel(context.Background())
	l.delivering, l.endDelivery = context.WithCancel(context.Background())
	return l
}

// Close delivers the remaining lines, and counts a line as lost if it cannot be delivered within ten seconds.
func (l *Logger) Close() {
	l.mu.Lock()
	l.stop()
	l.mu.Unlock()
	defer time.AfterFunc(closeLookupTimeout, l.endLookups).Stop()
	defer time.AfterFunc(closeTimeout, l.endDelivery).Stop()
	l.tasks.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), closeGapsTimeout)
	defer cancel()
	l.report(ctx)
}

// pause waits for the given time, or until Close is called.
func (l *Logger) pause(d time.Duration) { wait.For(l.stopping, d) }

// Record logs a finished request, whose result is err. The site argument reports whether the request was for a website.
// Record never waits for I/O. As in AWS, the source of a copy and each key of a DeleteObjects request get their own
// lines.
func (l *Logger) Record(r *request.Request, site bool, began time.Time, err error) {
	if r.Bucket == "" {
		return
	}
	e := event{req: r, site: site, began: began, bucket: r.Bucket, key: r.Key, version: r.Query.Get("versionId"), status: cmp.Or(r.W.Status, http.StatusOK)}
	if err != nil {
		e.fault = s3err.Of(err)
	}
	now := time.Now()
	l.add(&e, now)
	if r.Op != nil && r.Op.Header == request.CopySourceHeader {
		source, version, _ := request.ParseSource(r.HTTP.Header.Get(request.CopySourceHeader)) // add ignores an invalid bucket.
		e.bucket, e.key, e.version, e.operation = source.Bucket, source.Key, version, operationNames[r.Op.Name]+"_GET"
		l.add(&e, now)
	}
	for _, d := range r.Deletions {
		e.key, e.version, e.operation, e.fault, e.status = d.Key, d.VersionID, "BATCH.DELETE.OBJECT", d.Fault, http.StatusNoContent
		if d.Fault != nil {
			e.status = d.Fault.Status
		}
		l.add(&e, now)
	}
}

// Transfer is the result of work that the console has done in place of an S3 request.
type Transfer struct {
	Began  time.Time
	Status int
	Sent   int64 // Sent counts the bytes of content that the browser was sent.
	Size   int64 // Size is the size of the object, or -1.
	Err    error
}

// RecordTransfer is like [Logger.Record] for the console. The request needs no response writer.
func (l *Logger) RecordTransfer(r *request.Request, t *Transfer) {
	e := event{req: r, began: t.Began, bucket: r.Bucket, key: r.Key, version: r.Query.Get("versionId"), status: t.Status, transfer: t}
	if t.Err != nil {
		e.fault = s3err.Of(t.Err)
	}
	l.add(&e, time.Now())
}

func (l *Logger) add(e *event, now time.Time) {
	r, known := l.settings.Get(e.bucket, now)
	if known && r == nil {
		return
	}
	if !known && (foci.ValidateBucket(e.bucket) != nil || rights.IsReserved(e.bucket) || !l.storage.enabled()) {
		return
	}
	line := e.appendTo(make([]byte, 0, 1024))
	l.mu.Lock()
	defer l.mu.Unlock()
	switch stopped := l.stopping.Err() != nil; {
	case stopped && known:
		l.lose(e.bucket, r, Failed, 1, errStopped)
	case stopped:
		l.lose("", nil, Unknown, 1, errStopped)
	case known:
		l.enqueue(e.bucket, r, e.began, line)
	default:
		l.hold(e.bucket, e.began, line)
	}
}

// hold keeps a line until its bucket's setting has been read. The caller holds l.mu.
func (l *Logger) hold(bucket string, began time.Time, line []byte) {
	h := l.held[bucket]
	if h == nil {
		if len(l.held) >= maxLookups {
			l.lose("", nil, Unknown, 1, errLookups)
			return
		}
		own := strings.Clone(bucket) // A substring would keep the request's headers alive.
		h = new(heldLines)
		l.held[own] = h
		l.tasks.Go(func() {
			for l.release(own) {
			}
		})
	}
	if l.heldBytes+len(line) > maxHeld {
		h.dropped++
		return
	}
	l.heldBytes += len(line)
	h.lines = append(h.lines, heldLine{began, bytes.Clone(line)})
}

// release reads a bucket's setting, and queues or discards the lines that were held before the read began. A line that
// arrived after the read began waits for the next call, because a slow read could otherwise apply an outdated setting.
// release reports whether more lines are held.
func (l *Logger) release(bucket string) bool {
	l.mu.Lock()
	waiting := l.held[bucket]
	h := *waiting
	*waiting = heldLines{}
	l.mu.Unlock()

	r, err := l.lookUp(bucket)

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range h.lines {
		l.heldBytes -= len(line.text)
		if r != nil {
			l.enqueue(bucket, r, line.began, line.text)
		}
	}
	if err != nil {
		l.lose(bucket, nil, Unknown, len(h.lines)+h.dropped, err)
	} else if r != nil {
		l.lose(bucket, r, Overflow, h.dropped, errOverflow)
	}
	if len(waiting.lines) > 0 || waiting.dropped > 0 {
		return true
	}
	delete(l.held, bucket)
	return false
}

// lookUp returns a bucket's record, or nil if logging is off. It repeats a failed read for up to maxRetryTime.
func (l *Logger) lookUp(bucket string) (*record, error) {
	began := time.Now()
	for attempt := 0; ; attempt++ {
		r, err := l.settings.Find(l.looking, bucket, time.Now(), func(context.Context) (*record, error) {
			return l.storage.readForCache(l.looking, bucket) // The context that Find passes is never canceled.
		})
		if err == nil || l.stopping.Err() != nil || time.Since(began) >= maxRetryTime {
			return r, err
		}
		l.pause(retries.Delay(attempt))
	}
}
