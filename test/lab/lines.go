package lab

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Lines appends unique lines to a few objects and records the outcome of each append.
type Lines struct {
	t       testing.TB
	session *client.Session
	bucket  string
	stop    context.CancelFunc
	callers sync.WaitGroup

	mu          sync.Mutex
	acked       map[string]string // maps each acknowledged line to its object
	unknown     map[string]string
	failed      int
	internalErr error // an Internal error, which leaves the outcome unexplained
}

const (
	lineCallers = 4
	lineObjects = 5
)

// Lines starts a load that appends to objects in the given bucket, which the load must not share.
func (l *Lab) Lines(cl *client.Client, bucket string, timeout time.Duration) *Lines {
	ctx, cancel := context.WithCancel(l.t.Context())
	d := &Lines{
		t: l.t, session: cl.Session(client.SessionOptions{Timeout: timeout}), bucket: bucket, stop: cancel,
		acked: map[string]string{}, unknown: map[string]string{},
	}
	for caller := range lineCallers {
		d.callers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				d.add(ctx, fmt.Sprintf("object-%d", (caller+i)%lineObjects), fmt.Sprintf("caller-%d-line-%d", caller, i))
				l.pauseCaller()
			}
		})
	}
	l.t.Cleanup(d.Stop)
	return d
}

func (d *Lines) add(ctx context.Context, object, line string) {
	_, err := d.session.Append(ctx, foci.Name{Bucket: d.bucket, Key: object}, strings.NewReader(line+"\n"), int64(len(line)+1))
	d.mu.Lock()
	defer d.mu.Unlock()
	switch kind := foci.KindOf(err); {
	case err == nil:
		d.acked[line] = object
	case kind == foci.OutcomeUnknown || ctx.Err() != nil:
		d.unknown[line] = object
	case kind == foci.Internal:
		d.internalErr = err
	default:
		d.failed++
	}
}

// Stop ends the load and waits for its callers. It may be called twice.
func (d *Lines) Stop() {
	d.stop()
	d.callers.Wait()
}

// ReadBack checks the objects' content. An acknowledged line must appear exactly once, a line
// with an unknown outcome at most once, and no other line may appear.
func (d *Lines) ReadBack() {
	d.t.Helper()
	d.Stop()
	seen := map[string]int{}
	for i := range lineObjects {
		object := fmt.Sprintf("object-%d", i)
		text, err := d.read(object)
		if err != nil {
			d.t.Errorf("%s: %v", object, err)
			continue
		}
		for line := range strings.Lines(text) {
			line = strings.TrimSuffix(line, "\n")
			seen[line]++
			if d.acked[line] != object && d.unknown[line] != object {
				d.t.Errorf("%s has the line %q, although no append of that line can have succeeded", object, line)
			}
		}
	}
	lost, doubled := 0, 0
	for line := range d.acked {
		if seen[line] == 0 {
			lost++
		}
	}
	for _, n := range seen {
		if n > 1 {
			doubled++
		}
	}
	if lost+doubled > 0 {
		d.t.Errorf("of %d acknowledged lines %d are lost; %d lines are duplicated", len(d.acked), lost, doubled)
	}
	if d.internalErr != nil {
		d.t.Errorf("an append failed without saying why: %v", d.internalErr)
	}
	d.t.Logf("%d lines were acknowledged, %d are of unknown outcome, %d failed", len(d.acked), len(d.unknown), d.failed)
}

func (d *Lines) read(object string) (string, error) {
	o, err := d.session.Get(d.t.Context(), foci.Name{Bucket: d.bucket, Key: object}, client.GetOptions{})
	if err != nil {
		return "", err
	}
	defer o.Close()
	b, err := io.ReadAll(o)
	return string(b), err
}
