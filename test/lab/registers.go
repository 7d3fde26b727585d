package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/check"
)

// Registers puts, removes and gets a few objects from concurrent callers, and records the
// history for a linearizability check.
type Registers struct {
	t       testing.TB
	session *client.Session
	bucket  string
	began   time.Time
	stop    context.CancelFunc
	callers sync.WaitGroup

	mu      sync.Mutex
	history []check.Op
	failed  error // the first call that failed
}

const (
	registerCallers = 6
	registerObjects = 4
	registerPause   = 20 * time.Millisecond // pause after each call, to keep the history small enough to check
)

// Registers starts a load on objects in the given bucket, which the load must not share.
func (l *Lab) Registers(cl *client.Client, bucket string, timeout time.Duration) *Registers {
	ctx, cancel := context.WithCancel(l.t.Context())
	r := &Registers{t: l.t, session: cl.Session(client.SessionOptions{Timeout: timeout}), bucket: bucket, began: time.Now(), stop: cancel}
	for caller := range registerCallers {
		r.callers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				r.call(ctx, caller, i)
				l.Pass(registerPause)
			}
		})
	}
	l.t.Cleanup(r.Stop)
	return r
}

func (r *Registers) call(ctx context.Context, caller, i int) {
	n := foci.Name{Bucket: r.bucket, Key: fmt.Sprintf("object-%d", rand.IntN(registerObjects))}
	o := check.Op{Client: caller, Key: n.Key, Call: int64(time.Since(r.began))}
	var err error
	switch k := rand.IntN(10); {
	case k == 0:
		o.Action = check.Remove
		_, err = r.session.Remove(ctx, n)
	case k < 5:
		o.Action, o.Value = check.Put, fmt.Sprintf("caller-%d-put-%d", caller, i)
		_, err = r.session.Put(ctx, n, bytes.NewReader([]byte(o.Value)), int64(len(o.Value)), client.PutOptions{})
	default:
		o.Action = check.Get
		var text string
		if text, err = r.get(ctx, n); err == nil {
			o.Read = []string{text}
		}
	}
	o.Return = int64(time.Since(r.began))
	switch {
	case err == nil:
	case foci.KindOf(err) == foci.OutcomeUnknown || ctx.Err() != nil:
		o.Outcome = check.Unknown
	default:
		o.Outcome = check.Failed
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history = append(r.history, o)
	if err != nil && ctx.Err() == nil && r.failed == nil {
		r.failed = fmt.Errorf("%s %v: %w", o.Action, n, err)
	}
}

// get reads an object. A missing object reads as empty.
func (r *Registers) get(ctx context.Context, n foci.Name) (string, error) {
	o, err := r.session.Get(ctx, n, client.GetOptions{})
	if errors.Is(err, foci.NotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer o.Close()
	b, err := io.ReadAll(o)
	return string(b), err
}

// Stop ends the calls and waits for them. It may be called twice.
func (r *Registers) Stop() {
	r.stop()
	r.callers.Wait()
}

// Check fails the test unless all calls succeeded and the history is linearizable.
func (r *Registers) Check() {
	r.t.Helper()
	r.Stop()
	if err := check.Register(r.history, time.Minute); err != nil {
		r.t.Error(err)
	}
	if r.failed != nil {
		r.t.Errorf("a call failed: %v", r.failed)
	}
	r.t.Logf("%d calls are linearizable", len(r.history))
}
