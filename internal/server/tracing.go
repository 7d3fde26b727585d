package server

import (
	"context"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/otlp"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/metrics"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/traffic"
)

// instrumentedNode wraps a node to record metrics for its S3 requests. If a collector is configured, it
// also exports their traces.
type instrumentedNode struct {
	*node.Node
	calls  latency.Keyed[metrics.S3Call]
	traces *otlp.Exporter // nil if no collector is configured
	// accessLogs counts the lines of the access logs of the gateway and the console.
	accessLogs accesslog.Counters
	// listening is set once all listeners are open.
	listening atomic.Bool
	throttled throttleCounts
	// s3Proxy and consoleProxy record the proxies that hide the addresses of clients.
	s3Proxy, consoleProxy hidingProxy
	// rates holds the rate limiters that the gateway and the console share.
	rates *limit.Rates
	// traffic counts the requests of the gateway, and the transfers of the console.
	traffic *traffic.Counters
	// reportsAllBuckets adds the buckets without a quota to the metrics of sizes.
	reportsAllBuckets bool
}

// Unready implements metrics.Source.
func (m *instrumentedNode) Unready() string {
	why := m.Node.Unready()
	if why == "" && !m.listening.Load() {
		return "starting"
	}
	return why
}

// S3Calls implements metrics.S3Source.
func (m *instrumentedNode) S3Calls() map[metrics.S3Call]latency.Counts { return m.calls.Counts() }

// AccessLogLines supplies the metrics of access logs.
func (m *instrumentedNode) AccessLogLines() (delivered, waiting int64, lost map[string]int64) {
	return m.accessLogs.Delivered(), m.accessLogs.Waiting(), m.accessLogs.Lost()
}

// Traffic supplies the metrics of users and buckets.
func (m *instrumentedNode) Traffic(ofUser, ofBucket func(metrics.Traffic)) {
	each := func(table traffic.Table, to func(metrics.Traffic)) {
		table.Each(func(name string, c *traffic.Counts) {
			t := metrics.Traffic{
				Name: name, Requests: map[string]int64{}, ClientErrors: c.ClientErrors.Load(), ServerErrors: c.ServerErrors.Load(),
				Received: c.Received.Load(), Sent: c.Sent.Load(),
			}
			for i, kind := range traffic.Kinds {
				t.Requests[kind] = c.Requests[i].Load()
			}
			to(t)
		})
	}
	each(m.traffic.Users, ofUser)
	each(m.traffic.Buckets, ofBucket)
}

func (m *instrumentedNode) trafficTotals() report.TrafficTotals {
	c := &m.traffic.Total
	t := report.TrafficTotals{Failed: uint64(c.ServerErrors.Load()), Received: uint64(c.Received.Load()), Sent: uint64(c.Sent.Load())}
	for i := range c.Requests {
		t.Requests += uint64(c.Requests[i].Load())
	}
	return t
}

type parentKey struct{}

// begin attaches the caller's trace to an S3 request that has a sampled traceparent header.
func (m *instrumentedNode) begin(r *http.Request) *http.Request {
	if m.traces == nil {
		return r
	}
	p, err := foci.ParseTraceParent(r.Header.Get("Traceparent"))
	if err != nil || !p.Sampled {
		return r
	}
	return r.WithContext(context.WithValue(client.WithTrace(r.Context(), p.ID()), parentKey{}, p))
}

func (m *instrumentedNode) answered(ctx context.Context, operation string, status int, began time.Time) {
	now := time.Now()
	m.calls.Observe(metrics.S3Call{Operation: operation, Status: status}, now.Sub(began))
	if p, ok := ctx.Value(parentKey{}).(foci.TraceParent); ok {
		m.traces.Send(otlp.Call{
			Parent: p, By: m.NameOf(m.Status().ID), Name: "S3 " + operation, Result: strconv.Itoa(status), Failed: status >= http.StatusInternalServerError,
			Began: began, Ended: now,
		})
	}
}
