package e2e

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/otlp"
)

// TestCommandIsInTheCallersTrace: a script that is traced gets a span for each foci command, and
// those of the nodes below it, by the variables that other programs take, too. The puts wait for
// all replicas: a quorum may end before the third node has a span.
func TestCommandIsInTheCallersTrace(t *testing.T) {
	got := make(chan string, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // what is missing of it is missed below
		got <- r.URL.Path + string(body)
	}))
	defer collector.Close()
	c := startCluster(t)
	if _, errs, status := c.run(nil, "put", "docs/first"); status != 0 { // The first put reports the new bucket.
		t.Fatalf("status %d, %s", status, errs)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	const first, second = "4bf92f3577b34da6a3ce929d0e0e4736", "4bf92f3577b34da6a3ce929d0e0e4738"
	t.Setenv("TRACEPARENT", "00-"+first+"-00f067aa0ba902b7-01")
	if _, errs, status := c.run(strings.NewReader("x"), "put", "--ack", "all", "docs/a"); status != 0 || errs != "" {
		t.Fatalf("status %d, %s", status, errs)
	}
	wantSpan(t, <-got, first, "foci put")

	// So does a Go program.
	cl := dial(t, c)
	traces := otlp.New(collector.URL, cl.Trace, slog.New(slog.DiscardHandler))
	defer traces.Close()
	parent, err := foci.ParseTraceParent("00-" + second + "-00f067aa0ba902b7-01")
	must(t, err)
	must(t, traces.Do(t.Context(), parent, "save", func(ctx context.Context) error {
		_, err := cl.Session(client.SessionOptions{Ack: foci.All}).Put(ctx, foci.Name{Bucket: "docs", Key: "b"}, strings.NewReader("x"), 1, client.PutOptions{})
		return err
	}))
	wantSpan(t, <-got, second, "save")
}

// wantSpan wants a span of a trace, with those of nodes below it.
func wantSpan(t *testing.T, got, trace, name string) {
	t.Helper()
	for _, want := range []string{"/v1/traces{", `"traceId":"` + trace + `"`, `"parentSpanId":"00f067aa0ba902b7"`, `"name":"` + name + `"`, `"stringValue":"n2"`} {
		if !strings.Contains(got, want) {
			t.Errorf("the span lacks %s: %s", want, got)
		}
	}
}
