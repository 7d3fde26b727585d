package console

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/console/txnview"
	"github.com/foci-store/foci/internal/protocol/report"
)

const (
	// ownProcess is the name under which the page shows the console's own client.
	ownProcess = "console"
	// tracedReadLimit is the number of bytes after which a traced read stops.
	tracedReadLimit = 16 << 20
	// tracedReadTimeout limits a traced read, so that a cluster without a quorum still gives a trace soon.
	tracedReadTimeout = 10 * time.Second
	// exampleObject is the default object of a traced read. It need not exist.
	exampleObject = "docs/hello.txt"
)

var transactionSection = section{Name: "transactions", Title: "Transactions", Path: "/transactions", Group: "Diagnostics", nested: true}

// transactionHandlers serves the pages about pending transactions and traces.
type transactionHandlers struct {
	ui      *renderer
	viewer  *viewer
	policy  *policy
	client  *client.Client
	session *client.Session
	monitor *monitor

	summaries *source[*txnview.Summary]
	last      *txnview.Summary // last is the previous summary. Only the goroutine that polls summaries uses this field.
}

func (h *transactionHandlers) route(rt *router) {
	h.summaries = newSource(h.monitor, time.Second, h.poll)
	rt.fragment("transactions-pending", h.data)
	rt.fragment("transactions-processes", h.data)
	rt.page("/transactions", h.show)
	rt.page("/transactions/trace", h.showTrace)
	rt.action("/transactions/trace", h.traceRead)
}

func (h *transactionHandlers) poll(ctx context.Context) (*txnview.Summary, error) {
	began := time.Now()
	reports, _, err := pollMembers(ctx, h.monitor, h.client, peer.Txns, peer.GuestTxns)
	if err != nil {
		return nil, err
	}
	for i := range reports {
		if reports[i].Self {
			reports[i].Name = ownProcess
		}
	}
	h.last = txnview.Summarize(h.last, reports, h.monitor.memberNames(), began)
	return h.last, nil
}

func (h *transactionHandlers) data(ctx context.Context, _ url.Values) (any, error) {
	if err := h.viewer.mayObserve("transactions"); err != nil {
		return nil, err
	}
	return current(h.summaries.get(ctx)), nil
}

func (h *transactionHandlers) show(w http.ResponseWriter, r *http.Request) error {
	summary, err := h.data(r.Context(), nil)
	if err != nil {
		return err
	}
	return h.ui.render(w, r, view{Title: "Transactions", Nav: "transactions", Template: "transactions", Data: struct {
		Summary any
		Form    traceForm
	}{summary, traceForm{Object: exampleObject}}})
}

// traceForm holds the values of the forms that start or open a trace.
type traceForm struct{ Object, ID string }

// tracePage is the data of the page that shows one trace.
type tracePage struct {
	Form      traceForm
	Waterfall *txnview.Waterfall // Waterfall is nil if no process has steps of the trace.
	Missing   error              // Missing names a process that did not report its steps.
	Failure   error              // Failure is the error of the read that the console traced, or nil.
}

func (h *transactionHandlers) showTrace(w http.ResponseWriter, r *http.Request) error {
	if err := h.viewer.mayObserve("a trace"); err != nil {
		return err
	}
	id, err := foci.ParseTraceID(strings.TrimSpace(r.URL.Query().Get("id")))
	if err != nil {
		return err
	}
	return h.renderTrace(w, r, id, r.URL.Query().Get("object"), nil)
}

// renderTrace collects the steps of a trace and sends the page. The failure of the traced read may be nil.
func (h *transactionHandlers) renderTrace(w http.ResponseWriter, r *http.Request, id foci.TraceID, object string, failure error) error {
	ctx := r.Context()
	var guestSteps []report.TraceStep
	var guestErr error
	var asked sync.WaitGroup
	asked.Go(func() { guestSteps, guestErr = peer.GuestTrace(ctx, h.client, id) })
	asked.Go(func() { h.monitor.guests.get(ctx) })
	steps, err := peer.Trace(ctx, h.client, id)
	asked.Wait()
	steps = append(steps, guestSteps...)
	names := h.monitor.memberNames()
	for i := range steps {
		if step := &steps[i]; step.Node.IsZero() {
			step.Name = ownProcess
		} else {
			step.Name = names.Of(step.Node)
		}
	}
	page := tracePage{
		Form:      traceForm{Object: cmp.Or(object, exampleObject), ID: id.String()},
		Waterfall: txnview.Draw(steps, names), Missing: errors.Join(err, guestErr), Failure: failure,
	}
	return h.ui.render(w, r, view{Title: "Trace " + id.String(), Nav: "transactions", Template: "trace", Data: page})
}

// traceRead reads an object with every step recorded, and opens the trace. A read that fails in the
// cluster also has a trace, which shows why.
func (h *transactionHandlers) traceRead(w http.ResponseWriter, r *http.Request) error {
	if err := h.viewer.mayObserve("a trace"); err != nil {
		return err
	}
	object := r.PostForm.Get("object")
	bucket, key, _ := strings.Cut(object, "/")
	name := foci.Name{Bucket: bucket, Key: key}
	if err := name.Validate(); err != nil {
		return invalidf("want an object as BUCKET/KEY: %v", err)
	}
	if err := h.policy.checkReadable(r.Context(), objectRef{Name: name}); foci.KindOf(err) == foci.Denied {
		return err
	}
	id := foci.TraceID(rand.Uint64()).Note()
	ctx, cancel := context.WithTimeout(client.WithTrace(r.Context(), id), tracedReadTimeout)
	defer cancel()
	content, err := h.session.Get(ctx, name, client.GetOptions{})
	if err == nil {
		_, err = io.Copy(io.Discard, io.LimitReader(content, tracedReadLimit))
		err = errors.Join(err, content.Close())
	}
	notice := ""
	switch {
	case foci.KindOf(err) == foci.NotFound:
		notice = "The object does not exist. The trace shows how a quorum of replicas confirmed that."
	case err != nil:
		return h.renderTrace(w, r, id, object, err)
	}
	return h.ui.redirectUnlogged(w, r, link("/transactions/trace", "id", id, "object", object), notice)
}
