package console

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3/traffic"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// Meter applies the limits on rates and memory to the content that a console moves, and adds each transfer to its bucket's access log.
// It is safe for concurrent use.
type Meter struct {
	throttle throttle.Throttle
	log      *accesslog.Logger
	traffic  *traffic.Counters // traffic may be nil.
	large    *limit.Gate       // large limits the memory of transfers of more than limit.MaxSmall bytes.
}

// NewMeter returns a meter, which must be closed. The sessions of the catalog and of the logs need administrator rights.
func NewMeter(buckets *catalog.Catalog, rates *limit.Rates, logs accesslog.Config, counters *traffic.Counters) *Meter {
	large := limit.NewGate(limit.GateConfig{Memory: memory.Size(96<<20, 2<<30), Queue: 256, Timeout: pageTimeout})
	return &Meter{throttle.Throttle{Catalog: buckets, Rates: rates}, accesslog.New(logs), counters, large}
}

// Close delivers the remaining lines of the access logs.
func (m *Meter) Close() { m.log.Close() }

// transfer is the console's counterpart of an S3 request that moves content. A handler takes these steps:
//
//  1. Call [policy.beginTransfer], and arrange for a call of [transfer.end].
//  2. Authorize the request, and then call [transfer.admit]. This order keeps an unauthorized user from using up a
//     bucket's rate limit.
//  3. Move the content through [transfer.pace].
type transfer struct {
	meter  *Meter // meter is nil if the console's credential may not read the limits and the logging settings.
	req    request.Request
	pass   *limit.Pass
	ticket *limit.Ticket
	result accesslog.Transfer
}

// beginTransfer starts a transfer of an object version, which is limited and logged as the given S3 operation.
func (p *policy) beginTransfer(r *http.Request, operation string, ref objectRef) *transfer {
	t := &transfer{meter: p.meter, result: accesslog.Transfer{Began: time.Now(), Size: -1}}
	if v := visitOf(r.Context()); v != nil {
		t.meter, t.req = v.Meter(), v.Connection()
		t.req.Client = v.Client()
	} else {
		t.req = request.Request{HTTP: r.WithContext(r.Context()), Sent: r, Client: &account.Client{Name: p.viewer.principal}}
		_ = t.req.FindOrigin(nil, nil) // Only the headers of a trusted proxy can be malformed.
	}
	q := &t.req
	q.Sent = r.Clone(r.Context())
	q.Sent.Header.Del("Referer") // The address of a page can hold the console's secret prefix, or a key of another bucket.
	q.ID, q.Op, q.Verified = request.NewID(), &s3op.Operation{Name: operation}, true
	q.Bucket, q.Key, q.Query = ref.Bucket, ref.Key, url.Values{"versionId": {string(ref.Version)}}
	return t
}

// admit charges an authorized transfer to the rate limits. It fails with Busy if a limit is reached.
func (t *transfer) admit() (err error) {
	if t.meter == nil {
		return nil
	}
	t.pass, err = t.meter.throttle.Admit(t.req.Sent.Context(), t.req.Client, t.req.Bucket)
	if err == nil {
		err = t.pass.Await()
	}
	return explainLimit(err)
}

// reserve waits for the memory to move size bytes, or fails with Busy. A negative size is unknown.
func (t *transfer) reserve(size int64) (err error) {
	if size < 0 {
		size = limit.MaxRequest
	}
	if t.meter == nil || size <= limit.MaxSmall {
		return nil
	}
	t.ticket, err = t.meter.large.Admit(t.req.Sent.Context(), min(size, limit.MaxRequest), nil)
	if err != nil {
		return &foci.Error{Kind: foci.Busy, Msg: "other transfers hold all of the console's memory", Fix: "try again later"}
	}
	return nil
}

// pace returns a reader that moves size bytes within the rate limits. It fails with Busy if a limit is reached.
func (t *transfer) pace(r io.Reader, size int64) (io.Reader, error) {
	if err := t.reserve(size); err != nil {
		return nil, err
	}
	paced, err := t.pass.Reader(r, size, t.ticket)
	return paced, explainLimit(err)
}

// explainLimit converts the refusal of a rate limit to an error that a page can show.
func explainLimit(err error) error {
	if !errors.Is(err, limit.ErrRateLimited) {
		return err
	}
	return &foci.Error{Kind: foci.Busy, Msg: s3err.Of(err).Msg, Err: foci.Cause(err)}
}

// end releases the transfer's share of the rate limits, and logs the transfer with its result.
func (t *transfer) end(err error) {
	if err != nil && t.result.Status == 0 {
		t.result.Status = s3err.Of(err).Status
	}
	t.result.Status, t.result.Err = cmp.Or(t.result.Status, http.StatusOK), err
	t.ticket.Release()
	t.pass.Done(t.result.Status)
	if t.meter == nil {
		return
	}
	t.meter.log.RecordTransfer(&t.req, &t.result)
	counted := traffic.Result{Status: t.result.Status, Sent: t.result.Sent}
	if t.req.Operation() == "PutObject" {
		counted.Received = max(t.result.Size, 0)
	}
	t.meter.traffic.Record(&t.req, counted, func() bool { return t.meter.throttle.Catalog.Exists(t.req.Sent.Context(), t.req.Bucket) })
}

// read opens a version as [policy.open] does, and passes it to send as one transfer.
func (p *policy) read(r *http.Request, ref objectRef, o peer.Options, send func(*transfer, content) error) (err error) {
	operation := "GetObject"
	if r.Method == http.MethodHead {
		operation = "HeadObject"
	}
	t := p.beginTransfer(r, operation, ref)
	defer func() { t.end(err) }()
	s, err := p.grantRead(r.Context(), ref)
	if err != nil {
		return err
	}
	if err := t.admit(); err != nil {
		return err
	}
	obj, err := p.openGranted(r.Context(), peer.With(s, o), ref)
	if err != nil {
		return err
	}
	defer obj.Close()
	t.result.Size = obj.Info().Size
	return send(t, obj)
}
