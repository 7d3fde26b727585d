package command

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/otlp"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// collectorEnv is the standard environment variable for the address of a trace collector.
const collectorEnv = "OTEL_EXPORTER_OTLP_ENDPOINT"

// callersSpan starts a span for the command in the trace that $TRACEPARENT names. It returns nil
// unless that trace is sampled and a collector is configured.
func callersSpan(command string) *otlp.Call {
	p, err := foci.ParseTraceParent(os.Getenv("TRACEPARENT"))
	if err != nil || !p.Sampled || os.Getenv(collectorEnv) == "" {
		return nil
	}
	return &otlp.Call{Parent: p, By: "client", Made: true, Name: command, Began: time.Now()}
}

// sendSpan ends the command's span and exports it with the steps that the nodes recorded.
func (r *Remote) sendSpan(a *App, c *client.Client, result error) {
	ctx, cancel := context.WithTimeout(r.signalCtx, traceWait)
	defer cancel()
	r.span.End(result)
	steps, _ := c.Trace(ctx, r.trace) // Steps from nodes that do not respond are left out.
	if err := otlp.Post(ctx, os.Getenv(collectorEnv), r.span, steps); err != nil {
		a.Message("cannot export this command's span: %v", err)
	}
}

// StepLine formats a trace step, with the time elapsed since the first step.
func StepLine(s *report.TraceStep, first time.Time) string {
	return fmt.Sprintf("%s %10v  %-8s %s", s.At.Format("15:04:05.000"), s.At.Sub(first).Round(10*time.Microsecond), s.Name, s.What)
}

// traceWait limits the time spent collecting a finished operation's steps, so that an unreachable
// node cannot hold up the command.
const traceWait = 3 * time.Second

// showTrace prints the steps of an operation to standard error, so that standard output is the same
// with and without --trace.
func (a *App) showTrace(ctx context.Context, c *client.Client, id foci.TraceID) {
	ctx, cancel := context.WithTimeout(ctx, traceWait)
	defer cancel()
	steps, err := peer.Trace(ctx, c, id)
	a.Message("trace %v", id)
	for i := range steps {
		a.Message("%s", StepLine(&steps[i], steps[0].At))
	}
	if err != nil {
		a.Message("%v", err)
	}
}
