package otlp

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Limits of an exporter.
const (
	maxWaiting  = 256             // calls that wait to be sent; more are dropped
	maxSteps    = 512             // steps exported per call
	sendTimeout = 5 * time.Second // covers collecting the steps and sending them
)

// Call describes a finished call to Foci that is part of another program's trace.
type Call struct {
	Parent       foci.TraceParent
	By           string // By names the process that served or made the call.
	Made         bool   // Made reports whether By made the call (a client span) instead of serving it.
	Name         string
	Result       string
	Failed       bool
	Began, Ended time.Time
}

// End records the end time of the call and its result, err.
func (c *Call) End(err error) {
	c.Ended, c.Failed, c.Result = time.Now(), err != nil, "done"
	if err != nil {
		c.Result = foci.KindOf(err).String()
	}
}

// Exporter sends the traces of calls to an OpenTelemetry collector.
type Exporter struct {
	url     string
	steps   func(context.Context, foci.TraceID) ([]client.TraceStep, error)
	log     *slog.Logger
	calls   chan Call
	dropped atomic.Int64
	stop    context.CancelFunc
	ended   chan struct{}
}

// CheckEndpoint returns an Invalid error unless endpoint is an http or https URL.
func CheckEndpoint(endpoint string) error {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return foci.Errorf(foci.Invalid, "traces %.80q: want the URL of a collector, like http://127.0.0.1:4318", endpoint)
	}
	return nil
}

// New returns an exporter for the collector at endpoint, a URL without the /v1/traces suffix. The
// steps callback returns the recorded steps of a trace; pass [client.Client.Trace].
func New(endpoint string, steps func(context.Context, foci.TraceID) ([]client.TraceStep, error), log *slog.Logger) *Exporter {
	ctx, stop := context.WithCancel(context.Background())
	e := &Exporter{
		url: endpoint, steps: steps, log: log,
		calls: make(chan Call, maxWaiting), stop: stop, ended: make(chan struct{}),
	}
	go e.run(ctx)
	return e
}

// Send queues a call for export if its trace is sampled. It never blocks, and drops the call if the
// queue is full.
func (e *Exporter) Send(c Call) {
	if !c.Parent.Sampled {
		return
	}
	select {
	case e.calls <- c:
	default:
		e.dropped.Add(1)
	}
}

// Do calls the given function and returns its error. If parent is sampled, Do exports the call as a
// span with the given name, and operations that use the function's context are traced through all
// nodes.
func (e *Exporter) Do(ctx context.Context, parent foci.TraceParent, name string, do func(context.Context) error) error {
	if !parent.Sampled {
		return do(ctx)
	}
	c := Call{Parent: parent, By: "client", Made: true, Name: name, Began: time.Now()}
	err := do(client.WithTrace(ctx, parent.ID()))
	c.End(err)
	e.Send(c)
	return err
}

// Close stops the exporter and discards queued calls.
func (e *Exporter) Close() {
	e.stop()
	<-e.ended
}

func (e *Exporter) run(ctx context.Context) {
	defer close(e.ended)
	failing := false
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-e.calls:
			err := e.send(ctx, &c)
			if err != nil && !failing && ctx.Err() == nil {
				e.log.Warn("cannot send traces to the collector", "to", e.url, "err", err)
			}
			if n := e.dropped.Swap(0); n > 0 {
				e.log.Warn("traces were dropped because the export queue is full", "calls", n)
			}
			failing = err != nil
		}
	}
}

func (e *Exporter) send(ctx context.Context, c *Call) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	steps, err := e.steps(ctx, c.Parent.ID())
	if err != nil {
		e.log.Debug("cannot collect all steps of a trace", "err", err)
	}
	return Post(ctx, e.url, c, steps)
}

// Post synchronously sends one call and its recorded steps to the collector at endpoint, a URL
// without the /v1/traces suffix.
func Post(ctx context.Context, endpoint string, c *Call, steps []client.TraceStep) error {
	body, err := json.Marshal(exportOf(c, steps[:min(len(steps), maxSteps)]))
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(endpoint, "/")+"/v1/traces", bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.CopyN(io.Discard, response.Body, 64<<10); err != nil && err != io.EOF {
		return err
	}
	if response.StatusCode/100 != 2 {
		return foci.Errorf(foci.Unreachable, "the collector returned %s", response.Status)
	}
	return nil
}
