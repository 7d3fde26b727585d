// Package otlp exports traces to an OpenTelemetry collector, using OTLP over HTTP with JSON.
//
// The package extends the trace of the program that calls Foci. It adds one span for the call and,
// below that span, one span for each process that took part. A process's span contains the steps
// that it recorded (see foci trace). Only calls in sampled traces are exported.
//
// This example continues the trace of an HTTP request:
//
//	traces := otlp.New("http://127.0.0.1:4318", c.Trace, slog.Default())
//	parent, _ := foci.ParseTraceParent(r.Header.Get("Traceparent")) // no header: not sampled
//	err := traces.Do(r.Context(), parent, "save", func(ctx context.Context) error {
//		_, err := s.Put(ctx, name, r.Body, r.ContentLength, client.PutOptions{})
//		return err
//	})
//
// An Exporter has one goroutine, which collects the steps from the nodes and sends them. If it
// falls behind, further traces are dropped and counted, so a slow collector never delays a call.
// The package takes no locks.
package otlp
