package chunkgc

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	maxAdmitted = 1 << 17 // limit on the manifests of all heads that are in flight
	headCost    = 64      // added to each head's number of manifests, to limit the number of goroutines
	admitWindow = 16      // number of uploads of one head that are admitted at a time
)

var (
	errManyHeads = &foci.Error{Kind: foci.Busy, Msg: "too many large objects are being completed on this node", RetryAfter: 50 * time.Millisecond}

	// These refusals are not Busy, which would make the sender repeat the request until its deadline. The
	// sender may be the admission that is in flight, or may have an outdated epoch.
	errInFlight = foci.Errorf(foci.Conflict, "an object that references the upload is being stored")
	errMoving   = foci.Errorf(foci.Conflict, "the layout is changing, or the object is moving to another backend")
)

// admissions tracks the heads that are in flight on the node's backends.
type admissions struct {
	mu        sync.Mutex
	flights   claims.Flights
	heads     map[headKey]int
	manifests int
}

type headKey struct {
	object  foci.ID
	version foci.Version
}

func (a *admissions) begin(r *record.Record, head record.Head) (end func(), err error) {
	key, cost := headKey{r.ID, r.Version}, len(head)+headCost
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.manifests+cost > maxAdmitted {
		return nil, errManyHeads
	}
	a.manifests += cost
	a.heads[key]++
	a.flights.Begin(key.object, head)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.manifests -= cost
		if a.heads[key]--; a.heads[key] == 0 {
			delete(a.heads, key)
		}
		a.flights.End(key.object, head)
	}, nil
}

func (a *admissions) has(object foci.ID, upload foci.UploadID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.flights.Has(object, upload)
}

// IsAdmitting reports whether a head is in flight, so that its sender need not send it again.
func (c *Collector) IsAdmitting(object foci.ID, v foci.Version) bool {
	c.admissions.mu.Lock()
	defer c.admissions.mu.Unlock()
	return c.admissions.heads[headKey{object, v}] > 0
}

// Admit checks that the chunks of a head have not been freed, and protects them while the head is kept.
// Call it for each record for which [claims.NeedsAdmission] is true. It waits for other nodes.
//
// Unless Admit fails, the caller must call end when the write has succeeded or failed. Admit fails
// with Gone if the chunks may have been freed, with TooLarge if they cannot be shared, and with Busy.
func (c *Collector) Admit(ctx context.Context, b *store.Backend, s *wire.Store) (end func(), err error) {
	head, err := record.DecodeHead(s.Record.Payload)
	if err != nil {
		return nil, err
	}
	// Mark the head as in flight first, so that no collector removes a claim that the head is about to use.
	end, err = c.admissions.begin(&s.Record, head)
	if err != nil {
		return nil, err
	}
	if err := c.claimAll(ctx, b, s, head); err != nil {
		end()
		return nil, err
	}
	return end, nil
}

// claimAll admits every upload of a head. Each group starts at a different upload, so that the replicas of
// a copy seldom compete for the same reference record.
func (c *Collector) claimAll(ctx context.Context, b *store.Backend, s *wire.Store, head record.Head) error {
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(admitWindow)
	groups := len(c.cfg.Host.Layout().GroupsOf(s.Record.Name.Bucket))
	first := int(s.Group) % groups * len(head) / groups
	for i := 0; i < len(head) && running.Err() == nil; i++ {
		eg.Go(func() error { return c.claim(running, b, s, &head[(first+i)%len(head)]) })
	}
	err := eg.Wait()
	if err == nil {
		err = ctx.Err()
	}
	if kind := foci.KindOf(err); err == nil || kind == foci.Gone || kind == foci.TooLarge {
		return err
	}
	// The outcome of a claim may be unknown, but the head is not stored. Busy tells the client so.
	return &foci.Error{Kind: foci.Busy, Msg: "cannot check that the object's chunks still exist: " + err.Error(), RetryAfter: 100 * time.Millisecond}
}

// mayBeSwept reports whether an upload is so old that [Collector.freeStrays] may have freed its chunks. That sweep leaves
// no reference record. The bucket's entry refuses the upload, but the entry of a removed bucket can leave the layout.
// Half of the sweep's margin allows for clocks that differ.
func (c *Collector) mayBeSwept(m *record.Manifest) bool {
	age := c.cfg.Host.AgeOf(m.Version.Time)
	return age >= 0 && c.cfg.Now()-m.Version.Time > int64(age+age/margin/2)
}

// claim admits one upload.
func (c *Collector) claim(ctx context.Context, b *store.Backend, s *wire.Store, m *record.Manifest) (err error) {
	r, uploads := &s.Record, c.cfg.Host.Uploads(foci.Reg)
	u, age := claims.Upload{Bucket: r.Name.Bucket, ID: m.Upload}, c.cfg.Host.AgeOf(m.Version.Time)
	a := claims.Admission{Object: r.ID, Shared: s.Shared, Repair: s.Repair, Chunks: m.Version, Age: age}
	switch {
	case s.Repair: // A restore makes the first reference to old chunks, so only the first chunk can be its proof.
		a.Age = -1
	case c.isOld(r, m):
		a.Unproven = s.Shared || c.checkReferences(b, r.ID, record.Head{*m}) != nil
	}
	if !s.Repair && !s.Shared && c.mayBeSwept(m) {
		a.Unproven = true
	}
	// The search for a local reference may read the log, so it precedes only an admission that is likely to need a proof.
	for isLast := a.Unproven; ; isLast = true {
		if isLast {
			if a.Used, err = b.Garbage().UsesUpload(r.ID, m.Upload); err != nil && foci.KindOf(err) != foci.Corrupt {
				return err
			}
		}
		switch admitted, err := uploads.Admit(ctx, u, a); {
		case admitted || err != nil:
			return err
		case isLast && !s.Shared && a.Unproven:
			return lateError(age)
		case isLast:
			return claims.ErrDead
		}
	}
}

// Referenced responds to a collector that wants to remove a claim, under layout l.
//
// It fails with Conflict, or with the errors of [store.Garbage.References].
func (c *Collector) Referenced(l *layout.Snapshot, b *store.Backend, m *wire.Referenced) (*wire.ReferencedReply, error) {
	inFlight := c.admissions.has(m.Object, m.Upload) // before the log is read, because the head may be stored meanwhile
	ref, err := b.Garbage().References(m.Object, m.Upload)
	switch {
	case err != nil:
		return nil, err
	case ref.Referenced:
	case inFlight:
		return nil, errInFlight
	case m.Epoch != l.Epoch || l.IsMoving(m.Object.Prefix()):
		return nil, errMoving
	case mayBeRegrouping(l, b, m.Group, m.Object):
		return nil, errRegrouping
	}
	return &wire.ReferencedReply{Epoch: m.Epoch, Base: ref.Base, Referenced: ref.Referenced}, nil
}
