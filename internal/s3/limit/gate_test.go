package limit

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const mib = 1 << 20

// request calls Admit in the background. The channel yields the ticket, or nil for SlowDown.
func request(ctx context.Context, t *testing.T, g *Gate, size int64) chan *Ticket {
	result := make(chan *Ticket, 1)
	go func() {
		ticket, err := g.Admit(ctx, size, nil)
		if err != nil && !errors.Is(err, s3err.SlowDown) {
			t.Error(err)
		}
		result <- ticket
	}()
	synctest.Wait()
	return result
}

func wantUsage(t *testing.T, g *Gate, reserved int64, waiting int) {
	t.Helper()
	synctest.Wait()
	if r, w := g.Usage(); r != reserved || w != waiting {
		t.Fatalf("%d bytes are reserved and %d requests wait, want %d and %d", r, w, reserved, waiting)
	}
}

func TestGateAdmitsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(GateConfig{Memory: 4 * mib, Queue: 2, Timeout: time.Minute})
		first := <-request(t.Context(), t, g, 3*mib)
		second, third := request(t.Context(), t, g, 3*mib), request(t.Context(), t, g, mib)
		wantUsage(t, g, 3*mib, 2) // The third request fits but must not overtake.
		if refused := request(t.Context(), t, g, mib); len(refused) == 0 || <-refused != nil {
			t.Fatal("a request was not refused at once although the queue is full")
		}
		first.Shrink(mib)
		first.Shrink(2 * mib)
		wantUsage(t, g, 4*mib, 1)
		first.Release()
		(<-second).Release()
		(<-third).Release()
		wantUsage(t, g, 0, 0)
	})
}

// A request that times out or is canceled lets the requests behind it pass.
func TestGateWaitEnds(t *testing.T) {
	for _, patience := range []time.Duration{time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			g := NewGate(GateConfig{Memory: 4 * mib, Queue: 2, Timeout: time.Minute})
			request(t.Context(), t, g, 3*mib)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			began, large := time.Now(), request(ctx, t, g, 3*mib)
			<-time.After(time.Millisecond)
			small := request(t.Context(), t, g, mib)
			if <-large != nil || <-small == nil || time.Since(began) != min(patience, time.Minute) {
				t.Errorf("wrong outcome after %v", time.Since(began))
			}
			wantUsage(t, g, 4*mib, 0)
		})
	}
}

// upload starts a request that is admitted with 1 MiB and receives piece bytes every second for a
// minute.
func upload(t *testing.T, g *Gate, piece int) *pipeClient {
	c := serve(t, 60*piece, "", func(w *Writer, r *http.Request, body *Body) error {
		ticket, err := g.Admit(r.Context(), mib, body)
		if err != nil {
			return err
		}
		defer ticket.Release()
		return discard(w, r, body)
	})
	go c.send(60, piece, time.Second)
	synctest.Wait()
	return c
}

func TestSlowSendersMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(GateConfig{Memory: 3 * mib, Slow: mib, Queue: 9, Timeout: 25 * time.Second})
		oldest, fast, slow, spared := upload(t, g, 10<<10), upload(t, g, mib), upload(t, g, 10<<10), upload(t, g, 10<<10)
		began := time.Now()
		<-time.After(3 * reviewEvery)
		wantUsage(t, g, 4*mib, 0) // The oldest upload has moved to the slow pool.

		next := request(t.Context(), t, g, mib)
		slow.want(t, s3err.RequestTimeout.Status)
		ticket := <-next
		if took := time.Since(began); ticket == nil || took > evictAfter+reviewEvery {
			t.Fatalf("a request waited %v behind slow senders", took)
		}
		for _, c := range []*pipeClient{oldest, fast, spared} {
			c.want(t, http.StatusOK)
		}
		ticket.Release()
		wantUsage(t, g, 0, 0)
	})
}

// An upload that waits for the cluster keeps its place, so the cluster gets no further load.
func TestBusyUploadIsNotDisplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(GateConfig{Memory: mib, Slow: mib, Queue: 1, Timeout: 25 * time.Second})
		c := serve(t, 10, "", func(w *Writer, r *http.Request, body *Body) error {
			ticket, err := g.Admit(r.Context(), mib, body)
			if err != nil {
				return err
			}
			defer ticket.Release()
			<-time.After(time.Hour)
			return discard(w, r, body)
		})
		synctest.Wait()
		if <-request(t.Context(), t, g, mib) != nil {
			t.Error("a second upload was admitted")
		}
		c.send(1, 10, 0)
		c.want(t, http.StatusOK)
	})
}

// A sender that was slow only at first must not raise the load on the cluster for good.
func TestBusyUploadInSlowPoolDelaysAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(GateConfig{Memory: mib, Slow: mib, Queue: 1, Timeout: time.Hour})
		c := serve(t, 10, "", func(w *Writer, r *http.Request, body *Body) error {
			ticket, err := g.Admit(r.Context(), mib, body)
			if err != nil {
				return err
			}
			defer ticket.Release()
			err = discard(w, r, body)
			<-time.After(time.Minute)
			return err
		})
		synctest.Wait()
		second := <-request(t.Context(), t, g, mib)
		c.send(1, 10, 0)
		third := request(t.Context(), t, g, mib)
		<-time.After(2 * busyPeriod)
		second.Release()
		wantUsage(t, g, mib, 1)
		c.want(t, http.StatusOK)
		(<-third).Release()
		wantUsage(t, g, 0, 0)
	})
}
