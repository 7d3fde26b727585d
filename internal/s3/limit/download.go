package limit

import (
	"context"
	"io"
	"time"
)

// A download normally reserves MaxRequest bytes, and reads ahead. A slow client can keep that memory for hours. If such
// clients hold most of the pool, the pool is clogged, and further downloads do not wait for a reservation. They read
// their content in steps, and each step uses the first of these sizes for which memory is free:
//
//  1. The rest of the content, with memory from [Budget.Reads].
//  2. MaxSmall bytes, with memory from the pool for steps.
//  3. minCharge bytes, which count as part of the connection.
//
// A step never waits for memory, so a download that has begun cannot be blocked or refused. While the cluster is the
// bottleneck, downloads do wait, because smaller reads would add to the load on the disks.

// clogPeriod is the period over which a gate measures whether a download mostly waits for its client.
const clogPeriod = time.Second

// Download admits a request that sends content to w. If the ticket is nil, the request must read through [Budget.InSteps].
func (b *Budget) Download(ctx context.Context, w *Writer) (*Ticket, error) {
	return b.Reads.await(ctx, b.Reads.newTicket(MaxRequest, nil, w))
}

// tryAdmit reserves memory for a download, or returns nil if the download would have to wait.
func (g *Gate) tryAdmit(size int64, w *Writer) *Ticket {
	t := g.newTicket(size, nil, w)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.waiting.Len() > 0 || !g.fits(t) {
		return nil
	}
	g.admit(t)
	return t
}

// reviewDownloads decides whether the pool is clogged, and if so, lets the waiting downloads proceed without a
// reservation.
func (g *Gate) reviewDownloads() {
	var slow int64
	for e := g.admitted.Front(); e != nil; e = e.Next() {
		t := e.Value.(*Ticket)
		if elapsed := time.Since(t.periodStart); t.response != nil && elapsed >= clogPeriod {
			waited := t.response.waited()
			t.clogs = waited-t.startProgress.waited >= elapsed/2
			t.startProgress.waited, t.periodStart = waited, time.Now()
		}
		if t.clogs {
			slow += t.size
		}
	}
	g.clogged = slow > 0 && slow > min(g.cfg.Memory/2, g.cfg.Memory-MaxRequest)
	for e := g.waiting.Front(); e != nil && g.clogged; {
		t := e.Value.(*Ticket)
		e = e.Next()
		if t.response != nil {
			g.waiting.Remove(t.element)
			t.released = true
			close(t.ready)
		}
	}
}

// Ranges is content that can be read in any number of ranges, all of which belong to the same version.
type Ranges interface {
	ReadRange(at, length int64) (io.ReadCloser, error)
}

// InSteps returns a reader for a range of content that is sent to w without a ticket.
func (b *Budget) InSteps(w *Writer, content Ranges, at, length int64) (io.ReadCloser, error) {
	if pass := w.body.Pass; pass != nil && pass.memory > 0 { // The pool of paced transfers has provided the memory.
		return content.ReadRange(at, length)
	}
	r := &stepReader{budget: b, response: w, content: content, at: at, end: at + length}
	if err := r.next(); err != nil {
		return nil, err
	}
	return r, nil
}

type stepReader struct {
	budget   *Budget
	response *Writer
	content  Ranges

	at, stepEnd, end int64
	step             io.ReadCloser // step reads up to stepEnd.
	ticket           *Ticket       // ticket holds the memory of the step, and may be nil.
}

// next ends the current step, and begins the next step.
func (r *stepReader) next() error {
	_ = r.Close() // never fails
	length := r.end - r.at
	r.ticket = r.budget.Reads.tryAdmit(MaxRequest, r.response)
	if r.ticket == nil {
		length = min(length, MaxSmall)
		r.ticket = r.budget.steps.tryAdmit(length, r.response)
	}
	if r.ticket == nil {
		length = min(length, minCharge)
	}
	step, err := r.content.ReadRange(r.at, length)
	if err != nil {
		r.ticket.Release()
		return err
	}
	r.step, r.stepEnd = step, r.at+length
	return nil
}

// Read implements [io.Reader].
func (r *stepReader) Read(p []byte) (int, error) {
	if r.at == r.end {
		return 0, io.EOF
	}
	if r.at == r.stepEnd {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n, err := r.step.Read(p)
	r.at += int64(n)
	if err == io.EOF && r.at == r.stepEnd {
		err = nil
	}
	return n, err
}

// Close implements [io.Closer].
func (r *stepReader) Close() error {
	if r.step != nil {
		_ = r.step.Close() // Closing a reader loses nothing.
		r.step = nil
	}
	r.ticket.Release()
	return nil
}
