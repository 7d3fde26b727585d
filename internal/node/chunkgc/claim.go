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
	maxAdmitted  = 1 << 17 // limit on the manifests of all records that are in flight
	manifestCost = 64      // added to each record's number of manifests, to limit the number of goroutines
	admitWindow  = 16      // number of uploads of one manifest record that are admitted at a time
)

var (
	errManyManifests = &foci.Error{Kind: foci.Busy, Msg: "too many large objects are being completed on this node", RetryAfter: 50 * time.Millisecond}

	// These refusals do not have the kind Busy, which would make the sender retry until its deadline. Retrying may be
	// useless: the sender may itself be part of the admission that is in flight, or the sender may have an outdated
	// epoch.
	errInFlight = foci.Errorf(foci.Conflict, "an object that references the upload is being stored")
	errMoving   = foci.Errorf(foci.Conflict, "the layout is changing, or the object is moving to another backend")
)

// admissions tracks the manifest records that are in flight on the node's backends.
type admissions struct {
	mu        sync.Mutex
	flights   claims.Flights
	records   map[manifestKey]int
	manifests int
}

type manifestKey struct {
	object  foci.ID
	version foci.Version
}

func (a *admissions) begin(r *record.Record, manifests record.ManifestList) (end func(), err error) {
	key, cost := manifestKey{r.ID, r.Version}, len(manifests)+manifestCost
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.manifests+cost > maxAdmitted {
		return nil, errManyManifests
	}
	a.manifests += cost
	a.records[key]++
	a.flights.Begin(key.object, manifests)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.manifests -= cost
		if a.records[key]--; a.records[key] == 0 {
			delete(a.records, key)
		}
		a.flights.End(key.object, manifests)
	}, nil
}

func (a *admissions) has(object foci.ID, upload foci.UploadID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.flights.Has(object, upload)
}

// IsAdmitting reports whether a manifest record is in flight, so that its sender need not send it again.
func (c *Collector) IsAdmitting(object foci.ID, v foci.Version) bool {
	c.admissions.mu.Lock()
	defer c.admissions.mu.Unlock()
	return c.admissions.records[manifestKey{object, v}] > 0
}

// Admit checks that the chunks of a manifest record have not been freed, and protects them while the record is kept.
// Call it for each record for which [claims.NeedsAdmission] is true. It waits for other nodes.
//
// Unless Admit fails, the caller must call the returned end function when the write has succeeded or failed. Admit
// fails with Gone if the chunks may have been freed, with TooLarge if they cannot be shared, and with Busy.
func (c *Collector) Admit(ctx context.Context, b *store.Backend, s *wire.Store) (end func(), err error) {
	manifests, err := record.DecodeManifestList(s.Record.Payload)
	if err != nil {
		return nil, err
	}
	// Mark the manifest record as in flight first, so that no collector removes a claim that the record is about to use.
	end, err = c.admissions.begin(&s.Record, manifests)
	if err != nil {
		return nil, err
	}
	if err := c.claimAll(ctx, b, s, manifests); err != nil {
		end()
		return nil, err
	}
	return end, nil
}

// claimAll runs the admission (see Admit) for every upload of a manifest record. Each group starts at a different
// upload, so that the replicas of a copy seldom compete for the same reference record.
func (c *Collector) claimAll(ctx context.Context, b *store.Backend, s *wire.Store, manifests record.ManifestList) error {
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(admitWindow)
	groups := len(c.cfg.Host.Layout().GroupsOf(s.Record.Name.Bucket))
	first := int(s.Group) % groups * len(manifests) / groups
	for i := 0; i < len(manifests) && running.Err() == nil; i++ {
		eg.Go(func() error { return c.claim(running, b, s, &manifests[(first+i)%len(manifests)]) })
	}
	err := eg.Wait()
	if err == nil {
		err = ctx.Err()
	}
	if kind := foci.KindOf(err); err == nil || kind == foci.Gone || kind == foci.TooLarge {
		return err
	}
	// The outcome of a claim may be unknown, but the manifest record is certainly not stored. Busy tells the client
	// that the write was not applied.
	return &foci.Error{Kind: foci.Busy, Msg: "cannot check that the object's chunks still exist: " + err.Error(), RetryAfter: 100 * time.Millisecond}
}

// mayBeSwept reports whether an upload is so old that [Collector.freeStrays] may have freed its chunks. That sweep
// leaves no reference record. Normally the bucket's entry in the layout causes such an upload to be refused, but the
// entry of a removed bucket can be dropped. The check uses only half of the sweep's margin, which leaves the other half
// for clock skew.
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
	case s.Repair: // A restore creates the first reference to old chunks, so only the upload's first chunk can prove that they exist.
		a.Age = -1
	case c.isOld(r, m):
		a.Unproven = s.Shared || c.checkReferences(b, r.ID, record.ManifestList{*m}) != nil
	}
	if !s.Repair && !s.Shared && c.mayBeSwept(m) {
		a.Unproven = true
	}
	// The search for a local reference may read the log, so it runs only if the admission is likely to need proof that
	// the chunks exist.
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
	inFlight := c.admissions.has(m.Object, m.Upload) // before the log is read, because the manifest record may be stored meanwhile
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
