package otlp

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func parent(t *testing.T, flags string) foci.TraceParent {
	t.Helper()
	p, err := foci.ParseTraceParent("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-" + flags)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestCollectorGetsTheCallersTrace: the spans are below that of the caller, one for the call and
// one for each process; a trace that is not sampled is not sent.
func TestCollectorGetsTheCallersTrace(t *testing.T) {
	got := make(chan export, 4)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e export
		if err := json.NewDecoder(r.Body).Decode(&e); err != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("%s %v: %v", r.URL, r.Header, err)
		}
		got <- e
	}))
	defer collector.Close()
	began := time.Unix(100, 0)
	steps := func(_ context.Context, id foci.TraceID) ([]client.TraceStep, error) {
		return []client.TraceStep{{Trace: id, At: began, Name: "client", What: "sent"}, {Trace: id, At: began, Name: "n2", What: "came"}, {Trace: id, At: began.Add(1), Name: "n2", What: "stored"}}, nil
	}
	e := New(collector.URL+"/", steps, slog.New(slog.DiscardHandler))
	defer e.Close()
	e.Send(Call{Parent: parent(t, "00"), Name: "not sampled"})
	e.Send(Call{Parent: parent(t, "01"), By: "n1", Name: "S3 PutObject", Failed: true, Began: began, Ended: began.Add(time.Second)})
	all := (<-got).ResourceSpans
	if len(all) != 3 {
		t.Fatalf("%d spans: %+v", len(all), all)
	}
	root, n2 := all[0].ScopeSpans[0].Spans[0], all[2].ScopeSpans[0].Spans[0]
	if root.TraceID != "4bf92f3577b34da6a3ce929d0e0e4736" || root.Parent != "00f067aa0ba902b7" || root.Name != "S3 PutObject" || root.End != "101000000000" || root.Status.Code != statusError {
		t.Errorf("the call is %+v", root)
	}
	if n2.Parent != root.SpanID || n2.TraceID != root.TraceID || len(n2.Events) != 2 || n2.SpanID == root.SpanID || all[2].Resource.Attributes[1].Value.Text != "n2" {
		t.Errorf("a process is %+v", n2)
	}
}

// TestSlowCollectorDelaysNoCall: what it does not take is dropped.
func TestSlowCollectorDelaysNoCall(t *testing.T) {
	release := make(chan struct{})
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-release
	}))
	defer collector.Close()
	defer close(release)
	e := New(collector.URL, func(context.Context, foci.TraceID) ([]client.TraceStep, error) { return nil, nil }, slog.New(slog.DiscardHandler))
	defer e.Close()
	for range 2 * maxWaiting {
		e.Send(Call{Parent: parent(t, "01")})
	}
	if e.dropped.Load() < maxWaiting-1 {
		t.Errorf("%d were dropped", e.dropped.Load())
	}
}

func TestCheckEndpoint(t *testing.T) {
	for url, good := range map[string]bool{"http://127.0.0.1:4318": true, "https://otel.example.org/x": true, "": false, "127.0.0.1:4318": false, "ftp://a": false, "http://": false} {
		if err := CheckEndpoint(url); (err == nil) != good {
			t.Errorf("%q: %v", url, err)
		}
	}
}
