package fsreplica

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"iter"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// originKey is the key of an object in the source that holds a random identifier. A backup leaves this object out.
	// A restored file system reuses block IDs, so it must not send further snapshots to its former replica.
	originKey = "origin"
	// parallel is the number of objects that are copied or deleted at a time.
	parallel = 16
)

// state is the content of [volume.ReplicaKey].
type state struct {
	Origin string `json:"origin"` // Origin is the content of the source's originKey.
	// Claimed is the generation of the newest claim, and Sessions is the source's session counter at that time.
	Claimed  fsformat.Generation `json:"claimed,omitempty"`
	Sessions fsformat.SessionID  `json:"sessions,omitempty"`
	// Promoting reports that a promotion has begun, which invalidates the claims of all senders.
	Promoting bool    `json:"promoting,omitempty"`
	Commit    *commit `json:"commit,omitempty"`

	version foci.Version
}

// commit describes the newest complete snapshot.
type commit struct {
	Snapshot fsformat.Snapshot `json:"snapshot"`
	Super    []byte            `json:"super"`
	Tally    []byte            `json:"tally"`
	Digest   digest            `json:"digest"` // Digest is the XOR of the digests of the snapshot's pages.
	// RecentOnly removes all but the most recent snapshots.
	RecentOnly bool `json:"recent_only,omitempty"`
}

func decodeState(data []byte) (*state, error) {
	s := new(state)
	if json.Unmarshal(data, s) != nil || s.Origin == "" ||
		s.Commit != nil && (s.Commit.Snapshot.Generation == 0 || s.Commit.Snapshot.Generation > s.Claimed || !fsformat.ValidName(s.Commit.Snapshot.Name)) {
		return nil, &foci.Error{Kind: foci.Corrupt, Msg: "the state of the mirrored file system is malformed", Fix: "mirror the file system to a new bucket"}
	}
	return s, nil
}

// Replica is a file system's bucket that receives snapshots. It is safe for concurrent use.
type Replica struct {
	client *client.Client
	bucket string
	// data is a session that is subject to the quota. meta is a session that may use the disks' reserve, so that a
	// commit can always be applied.
	data, meta *client.Session
}

// Open returns the replica in a bucket. It sends no request.
func Open(c *client.Client, bucket string) *Replica {
	return &Replica{
		client: c, bucket: bucket,
		data: peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessData}),
		meta: peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata}),
	}
}

func (r *Replica) name(key string) foci.Name { return foci.Name{Bucket: r.bucket, Key: key} }

func (r *Replica) get(ctx context.Context, key string) (fscopy.Object, error) {
	return fscopy.GetLimited(ctx, r.meta, r.name(key))
}

// put stores an object through the session s.
func (r *Replica) put(ctx context.Context, s *client.Session, key string, data []byte, o client.PutOptions) error {
	_, err := s.Put(ctx, r.name(key), bytes.NewReader(data), int64(len(data)), o)
	return err
}

// create stores an object unless it exists.
func (r *Replica) create(ctx context.Context, key string, data []byte) error {
	return foci.Except(r.put(ctx, r.meta, key, data, client.PutOptions{IfAbsent: true}), foci.PreconditionFailed)
}

func (r *Replica) remove(ctx context.Context, key string) error {
	_, err := r.meta.Remove(ctx, r.name(key))
	return err
}

func (r *Replica) list(ctx context.Context, prefix string) iter.Seq2[client.Item, error] {
	return r.meta.List(ctx, r.bucket, client.ListOptions{Prefix: prefix, Meta: true})
}

func is(kind foci.Kind, err error) bool { return err != nil && foci.KindOf(err) == kind }

// each calls f for several items at a time, and returns the first error.
func each[T any](ctx context.Context, items iter.Seq2[T, error], f func(context.Context, T) error) error {
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(parallel)
	var failed error
	for item, err := range items {
		if failed = cmp.Or(err, context.Cause(running)); failed != nil {
			break
		}
		eg.Go(func() error { return f(running, item) })
	}
	return cmp.Or(eg.Wait(), failed)
}

// all adapts a slice to [each].
func all[T any](items []T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}

// state reads the state. It fails with NotFound if the bucket is not a replica.
func (r *Replica) state(ctx context.Context) (*state, error) {
	o, err := r.get(ctx, volume.ReplicaKey)
	if is(foci.NotFound, err) {
		return nil, &foci.Error{
			Kind: foci.NotFound, Where: "bucket " + r.bucket, Msg: "is not the destination of a file system's mirror, or was promoted or removed",
			Fix: "if a mirror still sends to it, remove that mirror with foci mirror rm, or run foci mirror resync if the site was rebuilt",
		}
	}
	if err != nil {
		return nil, err
	}
	s, err := decodeState(o.Data)
	if err == nil {
		s.version = o.Version
	}
	return s, err
}

// save replaces the state by compare-and-set.
func (r *Replica) save(ctx context.Context, s *state) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	res, err := r.meta.Put(ctx, r.name(volume.ReplicaKey), bytes.NewReader(data), int64(len(data)), client.PutOptions{IfAbsent: s.version.IsZero(), IfVersion: s.version})
	if is(foci.PreconditionFailed, err) {
		return errOvertaken
	}
	s.version = res.Version
	return err
}

var errOvertaken = &foci.Error{Kind: foci.Busy, Msg: "another process has claimed or promoted the mirrored file system", Fix: "make sure that only one mirror sends to it"}

// catalog reads the catalog. A replica without snapshots has the zero catalog.
func (r *Replica) catalog(ctx context.Context) (c fsformat.Catalog, _ foci.Version, err error) {
	o, err := r.get(ctx, fsformat.CatalogKey)
	if err != nil {
		return c, foci.Version{}, foci.Except(err, foci.NotFound)
	}
	c, err = fsformat.DecodeCatalog(o.Data)
	return c, o.Version, err
}

// Prepare makes the bucket a replica of the file system in another bucket, and creates the bucket if necessary. It
// fails with Conflict if the bucket holds anything else. A replica that has received snapshots of the same file system
// is accepted only if the resume argument is set. Prepare requires administrator rights in both clusters.
func (r *Replica) Prepare(ctx context.Context, from *client.Client, bucket string, resume bool) error {
	super, err := volume.Superblock(ctx, from, bucket)
	if err == nil && !super.Format2 {
		err = volume.FormatError(bucket)
	}
	source := Open(from, bucket)
	if err == nil {
		err = cmp.Or(volume.RefuseReplica(ctx, from, bucket), source.create(ctx, originKey, []byte(rand.Text())))
	}
	if err != nil {
		return err
	}
	origin, err := source.get(ctx, originKey)
	if err != nil {
		return err
	}
	taken := &foci.Error{Kind: foci.Conflict, Where: "bucket " + r.bucket, Msg: "the destination holds other data", Fix: "choose a new bucket, because a file system cannot be merged into other data"}
	switch s, err := r.state(ctx); {
	case err == nil && (s.Origin != string(origin.Data) || s.Promoting):
		return taken
	case err == nil && s.Claimed != 0 && !resume:
		taken.Msg, taken.Fix = "the destination holds an earlier mirror of this file system", "add --adopt to continue that mirror"
		return taken
	case !is(foci.NotFound, err):
		return err
	}
	if page, err := r.meta.ListPage(ctx, r.bucket, client.ListOptions{Limit: 1}); err != nil || len(page.Items) > 0 {
		return cmp.Or(err, error(taken))
	}
	const why = "the destination of a mirror"
	if !r.client.HasBucket(r.bucket) || !r.client.Bucket(r.bucket).FileSystem {
		err = r.client.CreateBucket(ctx, r.bucket, client.BucketOptions{FileSystem: true, Why: why})
	}
	if err == nil {
		err = volume.Mark(ctx, r.client, r.bucket, why)
	}
	if err != nil {
		return err
	}
	return r.save(ctx, &state{Origin: string(origin.Data)})
}

// Check fails unless the replica would accept snapshots from the given source file system. It sends two requests.
func (r *Replica) Check(ctx context.Context, from *client.Client, bucket string) error {
	_, err := r.stateFor(ctx, from, bucket)
	return err
}

// HasSnapshot reports whether the replica has received a complete snapshot.
func (r *Replica) HasSnapshot(ctx context.Context) (bool, error) {
	s, err := r.state(ctx)
	return err == nil && s.Commit != nil, err
}

func (r *Replica) stateFor(ctx context.Context, from *client.Client, bucket string) (*state, error) {
	s, err := r.state(ctx)
	if err != nil {
		return nil, err
	}
	switch origin, err := Open(from, bucket).get(ctx, originKey); {
	case foci.Except(err, foci.NotFound) != nil:
		return nil, err
	case string(origin.Data) != s.Origin:
		return nil, &foci.Error{
			Kind: foci.Conflict, Where: "file system " + bucket, Msg: "was removed, replaced or restored since the mirror was added",
			Fix: "remove the mirror, and add a mirror to a new bucket",
		}
	case s.Promoting:
		return nil, &foci.Error{Kind: foci.Conflict, Where: "bucket " + r.bucket, Msg: "the destination is being promoted", Fix: "remove the mirror with foci mirror rm"}
	}
	return s, nil
}
