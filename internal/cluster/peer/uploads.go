package peer

import (
	"context"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	claimsTimeout = 30 * time.Second // timeout of one operation on a reference record or a chunk
	freeWindow    = 16               // number of chunks of one upload that are freed at a time
)

// Uploads runs the operations of package claims. They need the rights of a member.
type Uploads struct {
	p     *Peer
	class foci.Class
}

// Uploads returns the operations on reference records, in the given traffic class.
func (p *Peer) Uploads(class foci.Class) Uploads { return Uploads{p, class} }

func runClaims[T any](ctx context.Context, us Uploads, u claims.Upload, machine func(quorum.Config) *claims.Machine[T]) (none T, err error) {
	id := foci.ObjectID(u.RecordName())
	cfg, err := us.p.Config(u.Bucket, id, foci.Quorum, us.p.Now()+claimsTimeout)
	if err != nil {
		return none, err
	}
	m := machine(cfg)
	us.p.RunAndWait(ctx, m, Op{ID: id, Scope: wire.ObjectScope(u.RecordName()), Bucket: u.Bucket, Class: us.class, Deadline: cfg.Deadline})
	return m.Result()
}

// Admit runs [claims.NewAdmit].
func (us Uploads) Admit(ctx context.Context, u claims.Upload, a claims.Admission) (bool, error) {
	return runClaims(ctx, us, u, func(cfg quorum.Config) *claims.Machine[bool] { return claims.NewAdmit(cfg, u, a) })
}

// Read runs [claims.NewRead].
func (us Uploads) Read(ctx context.Context, u claims.Upload) (claims.Record, error) {
	return runClaims(ctx, us, u, func(cfg quorum.Config) *claims.Machine[claims.Record] { return claims.NewRead(cfg, u) })
}

// Referenced runs [claims.NewAsk].
func (us Uploads) Referenced(ctx context.Context, u claims.Upload, object foci.ID) (bool, error) {
	return runClaims(ctx, us, u, func(cfg quorum.Config) *claims.Machine[bool] { return claims.NewAsk(cfg, u, object) })
}

// Release runs [claims.NewRelease].
func (us Uploads) Release(ctx context.Context, u claims.Upload, r claims.Release) (claims.Outcome, error) {
	return runClaims(ctx, us, u, func(cfg quorum.Config) *claims.Machine[claims.Outcome] { return claims.NewRelease(cfg, u, r) })
}

// Remove runs [claims.NewRemove].
func (us Uploads) Remove(ctx context.Context, u claims.Upload, chunks foci.Version, age time.Duration) error {
	_, err := runClaims(ctx, us, u, func(cfg quorum.Config) *claims.Machine[bool] { return claims.NewRemove(cfg, u, chunks, age) })
	return err
}

func (us Uploads) firstChunk(u claims.Upload) (quorum.Config, Op, error) {
	id := foci.ChunkID(u.Bucket, u.ID, 0)
	cfg, err := us.p.Config(u.Bucket, id, foci.Quorum, us.p.Now()+claimsTimeout)
	return cfg, Op{ID: id, Scope: wire.ChunkScope(u.Bucket, u.ID, 0), Bucket: u.Bucket, Class: us.class, Deadline: cfg.Deadline}, err
}

// Origin returns the name in an upload's first chunk. It fails with NotFound if no group has the chunk.
func (us Uploads) Origin(ctx context.Context, u claims.Upload) (foci.Name, error) {
	cfg, op, err := us.firstChunk(u)
	if err != nil {
		return foci.Name{}, err
	}
	y := quorum.NewAny(cfg, wire.Fetch{ID: op.ID, Limit: 1})
	us.p.RunAndWait(ctx, y, op)
	reply, _, err := y.Result()
	if err != nil {
		return foci.Name{}, err
	}
	return reply.Name, nil
}

// Reclaim removes an object's claim on the chunks of a manifest, and frees the chunks if no claim is
// left. heldUntil is [claims.Release.HeldUntil]. The freed result is false if the chunks were already
// freed. Reclaim may be repeated after an error.
func (us Uploads) Reclaim(ctx context.Context, n foci.Name, m *record.Manifest, heldUntil int64) (outcome claims.Outcome, freed bool, err error) {
	return us.reclaim(ctx, n.Bucket, foci.ObjectID(n), m, heldUntil)
}

// EndHold is like [Uploads.Reclaim] for the claim of a multipart upload to n. The multipart
// upload must have ended.
func (us Uploads) EndHold(ctx context.Context, n foci.Name, multipart string, m *record.Manifest) error {
	_, _, err := us.reclaim(ctx, n.Bucket, claims.Holder(n, multipart), m, math.MaxInt64)
	return err
}

func (us Uploads) reclaim(ctx context.Context, bucket string, object foci.ID, m *record.Manifest, heldUntil int64) (outcome claims.Outcome, freed bool, err error) {
	u := claims.Upload{Bucket: bucket, ID: m.Upload}
	origin, err := us.Origin(ctx, u)
	if err != nil && foci.KindOf(err) != foci.NotFound { // without the first chunk, the object that created the upload keeps its claim
		return claims.Kept, false, err
	}
	outcome, err = us.Release(ctx, u, claims.Release{Object: object, Origin: foci.ObjectID(origin) == object, HeldUntil: heldUntil})
	if err != nil || outcome != claims.Dead || origin == (foci.Name{}) {
		return outcome, false, err
	}
	freed, err = us.free(ctx, origin, m)
	return outcome, freed, err
}

// free frees the chunks of a dead upload. It frees the first chunk last, so that the state of the first chunk shows
// whether the work is complete.
func (us Uploads) free(ctx context.Context, origin foci.Name, m *record.Manifest) (freed bool, err error) {
	cfg, op, err := us.firstChunk(claims.Upload{Bucket: origin.Bucket, ID: m.Upload})
	if err != nil {
		return false, err
	}
	presence := quorum.NewPresence(cfg, op.ID, m.Version)
	us.p.RunAndWait(ctx, presence, op)
	if err := presence.Result(); err != nil && foci.KindOf(err) == foci.Gone {
		return false, nil
	}
	freeChunk := func(index int) error {
		place := record.ChunkMeta{Upload: m.Upload, Index: uint32(index)}
		empty := record.Record{Entry: record.Entry{Op: record.OpChunk, Version: m.Version}, ID: foci.ChunkID(origin.Bucket, m.Upload, place.Index), Name: origin, Meta: place.Append(nil)}
		empty.Version.Time++
		empty.Seal()
		return us.p.StoreChunk(ctx, &empty, claimsTimeout)
	}
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(freeWindow)
	for i := 1; i < m.Chunks() && running.Err() == nil; i++ {
		eg.Go(func() error { return freeChunk(i) })
	}
	if err = eg.Wait(); err == nil {
		err = ctx.Err()
	}
	if err == nil {
		err = freeChunk(0)
	}
	return err == nil, err
}
