package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
)

// checkReuse refuses a write that would implicitly recreate a removed bucket with its former placement, such as a
// single replica. It sends no request unless the layout still has an entry for such a removed bucket.
func (s *Session) checkReuse(ctx context.Context, bucket string) error {
	l := s.client.layout.Load()
	if !s.client.mayBeReuse(l, bucket) {
		return nil
	}
	exists, err := s.BucketExists(ctx, bucket)
	if foci.KindOf(err) == foci.Denied { // A client that may only write cannot list the bucket, but may read its counters.
		var u Usage
		u, err = s.Usage(ctx, bucket)
		exists = u.TotalObjects() > 0
	}
	switch {
	case exists:
		s.client.reused.Store(bucket, l.Epoch)
		return nil
	case err != nil:
		return err
	case !s.client.layout.Load().InheritsPlacement(bucket): // The lookup has fetched a newer layout.
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: "bucket " + bucket, Fix: "first run foci bucket create " + bucket + ", or use another name",
		Msg: "the bucket was removed, and a new object would give the bucket its former redundancy instead of the default",
	}
}

// mayBeReuse reports whether [Session.checkReuse] must find out whether the bucket exists.
func (c *Client) mayBeReuse(l *layout.Snapshot, bucket string) bool {
	if !l.Buckets[bucket].Removed || !l.InheritsPlacement(bucket) {
		return false
	}
	epoch, isKnown := c.reused.Load(bucket)
	return !isKnown || epoch != l.Epoch
}

// needsReuseCheck reports whether an asynchronous write of new content must wait for [Session.checkReuse]. A
// synchronous write need not wait, because it runs that check before it reads its content.
func (m *mutation) needsReuseCheck() bool {
	isAsync, hasContent := m.future != &m.syncFuture, m.rec.Op == record.OpPut || m.rec.Op == record.OpAppend
	return isAsync && hasContent && !m.reuseChecked && m.rec.Version.IsZero() && m.s.client.mayBeReuse(m.s.client.layout.Load(), m.rec.Name.Bucket)
}

// startAfterReuseCheck runs [Session.checkReuse], and then starts or fails the mutation. The mutation stays at the
// front of its key's write queue meanwhile, so that later writes to the key stay behind it.
func (m *mutation) startAfterReuseCheck() {
	ctx, cancel := context.WithCancelCause(m.ctx)
	defer cancel(nil)
	m.mu.Lock()
	m.cancelSteps = cancel
	if m.canceled != nil {
		cancel(m.canceled)
	}
	m.mu.Unlock()
	m.reuseChecked = true
	if err := m.s.unqueued().checkReuse(ctx, m.rec.Name.Bucket); err != nil {
		m.end(Result{}, err)
	} else if m.start() {
		return
	}
	m.s.queues.release(m.rec.Name)
}
