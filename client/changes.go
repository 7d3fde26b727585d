package client

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/membership"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ChangeKind says what a [Change] did to its object.
type ChangeKind uint8

// The kinds of changes.
const (
	// ChangePut is a put, a copy or an append. In a versioned bucket it is a new version with content. In other buckets
	// it also covers new metadata. New metadata on a noncurrent version is reported as a put too, if the replica cannot
	// tell whether the version itself is new.
	ChangePut ChangeKind = iota + 1
	// ChangeRemove left the object without content. In a versioned bucket, no version is left.
	ChangeRemove
	// ChangeDeleteMarker added a delete marker.
	ChangeDeleteMarker
	// ChangeVersionUpdate stored an existing version again: it got an append or new metadata, or became current again.
	ChangeVersionUpdate
	// ChangeVersionDelete deleted a version or a delete marker permanently.
	ChangeVersionDelete
	// ChangeLock may have changed the retention or the legal hold of a version. See [ChangeOptions.Locks].
	ChangeLock
)

var changeKindNames = [...]string{"unknown", "put", "remove", "delete marker", "version update", "version delete", "lock"}

// String returns the name used in output.
func (k ChangeKind) String() string {
	if int(k) >= len(changeKindNames) {
		k = 0
	}
	return changeKindNames[k]
}

// Change reports that an object has changed. A read that begins afterwards sees this change or a later one.
// A feed can report a change more than once, and can report a write that failed or was replaced at once.
// Read the object and act on its state.
type Change struct {
	Key  string
	Kind ChangeKind
	// Version orders the changes of one key: the change with the higher Version happened later.
	// For [ChangeVersionDelete], Version lies just above the ID of the deleted version.
	Version foci.Version
	// VersionID names the affected version in a versioned bucket. It is never [NullVersion], but equals
	// the text of [ObjectVersion.Cursor].
	VersionID VersionID
	Null      bool  // Null reports that the version is a null version. It is false for ChangeVersionDelete and ChangeLock.
	AndOlder  bool  // AndOlder reports that a ChangeVersionDelete also covers all older versions.
	Size      int64 // Size is the number of bytes that the change wrote.
}

// ChangeCursor is a position in a change feed. It is text that can be saved, and it is valid only for
// the cluster, bucket and options that produced it.
type ChangeCursor string

// ChangeOptions select the changes that a feed reports.
type ChangeOptions struct {
	// Prefix limits the feed to the keys that begin with it.
	Prefix string
	// Cursor resumes an earlier feed. If it is empty, the feed reports the writes that begin after
	// [Session.Changes] has returned.
	Cursor ChangeCursor
	// Locks also reports changes of retention and legal holds. It requires administrator rights.
	Locks bool
}

// ChangeBatch is the next part of a change feed.
type ChangeBatch struct {
	// Changes may be empty. Its order is not the order in which the changes happened.
	Changes []Change
	// Cursor resumes the feed after this batch. Save it only after handling this batch and all earlier batches.
	Cursor ChangeCursor
	// Through is a time on this process's clock. If a change began after the feed's start and a quorum acknowledged it
	// before Through, then it is in this batch or an earlier batch, unless a gap was reported. Through stops advancing
	// while a token range has no quorum.
	Through time.Time
	// Gap reports that the cluster has lost a part of the history since the previous batch, for example because
	// it has destroyed tombstones that the feed had not read. List the prefix to find the missed changes.
	Gap bool
}

// ChangeFeed follows the changes below a prefix. It holds no resources in the cluster, so it need not be
// closed, and a slow reader delays no write. It is not safe for concurrent use.
type ChangeFeed struct {
	session  *Session
	filter   feed.Filter
	follower *feed.Follower
	cluster  string
	pause    time.Duration // pause is the time between the previous round and the next.
	ended    time.Time     // ended is when the previous round ended.
}

const (
	feedHeartbeat    = time.Second // feedHeartbeat is how long Next waits for a change.
	feedRoundTimeout = 10 * time.Second
)

// feedPolls sets the delay between polling rounds once a feed has caught up.
var feedPolls = backoff.Policy{First: 50 * time.Millisecond, Max: 500 * time.Millisecond}

// Changes starts or resumes a change feed for a bucket. It requires the right to read the bucket.
// It fails with Invalid if the cursor is damaged or belongs to another feed, and with NoQuorum if a new feed
// cannot reach a quorum in every token range.
func (s *Session) Changes(ctx context.Context, bucket string, o ChangeOptions) (*ChangeFeed, error) {
	f := &ChangeFeed{session: s, filter: feed.Filter{Bucket: bucket, Prefix: o.Prefix, Locks: o.Locks}}
	if err := f.open(ctx, o.Cursor); err != nil {
		return nil, f.annotate(err)
	}
	return f, nil
}

func (f *ChangeFeed) open(ctx context.Context, cursor ChangeCursor) error {
	l := f.session.client.peer.Layout()
	switch err := foci.ValidateBucket(f.filter.Bucket); {
	case err != nil:
		return err
	case len(f.filter.Prefix) > foci.MaxKeyLen:
		return foci.Errorf(foci.Invalid, "the prefix has %d bytes, and a key has at most %d", len(f.filter.Prefix), foci.MaxKeyLen)
	case l == nil:
		return membership.NoLayout()
	}
	if f.cluster = l.Cluster; cursor != "" {
		c, err := f.parseCursor(cursor)
		f.follower = feed.Resume(f.filter, &c)
		return err
	}
	for f.follower = feed.Start(f.filter); !f.follower.Started(); { // If the layout changes during a round, the feed needs another round to start.
		if _, err := f.round(ctx); err != nil {
			return err
		}
	}
	return f.session.client.layout.Load().RefuseExport(f.filter.Bucket) // If the layout was outdated, the feed's requests have refreshed it.
}

func (f *ChangeFeed) annotate(err error) error {
	return annotate("follow", foci.Name{Bucket: f.filter.Bucket, Key: f.filter.Prefix}, err)
}

// Next waits for the next batch. While nothing changes, it returns an empty batch about once a second, with
// a later cursor. It fails with NoQuorum while a token range has no quorum. After an error, Next can be called again
// and loses nothing.
func (f *ChangeFeed) Next(ctx context.Context) (ChangeBatch, error) {
	for began := time.Now(); ; {
		wait.For(ctx, f.pause-time.Since(f.ended))
		b, err := f.round(ctx)
		switch f.ended = time.Now(); {
		case b.More:
			f.pause = 0
		case len(b.Changes) > 0:
			f.pause = feedPolls.First
		default:
			f.pause = feedPolls.Next(f.pause)
		}
		if err != nil {
			return ChangeBatch{}, f.annotate(err)
		}
		if len(b.Changes) > 0 || b.Gap || time.Since(began) >= feedHeartbeat {
			return f.batchOf(&b), nil
		}
	}
}

// round runs one round of the follower. A round that fails has no changes.
func (f *ChangeFeed) round(ctx context.Context) (feed.Batch, error) {
	if ctx.Err() != nil {
		return feed.Batch{}, canceled(context.Cause(ctx))
	}
	s, bucket := f.session, f.filter.Bucket
	cfg, err := s.configWithDeadline(foci.Name{Bucket: bucket}, foci.ID{}, foci.Quorum, s.deadlineAfter(context.WithoutCancel(ctx), feedRoundTimeout))
	if err != nil {
		return feed.Batch{}, err
	}
	l := s.client.peer.Layout() // The plan must come from the same layout as the owners.
	epoch, _ := l.PlannedBy(bucket)
	cfg.Plan = l.PlanFor(bucket, epoch, l.GroupsOf(bucket))
	r := f.follower.Round(cfg, feedLayout{l, bucket})
	s.run(ctx, r, s.op(foci.ID{}, wire.Scope{}, bucket, foci.Reg, cfg.Deadline))
	b, err := r.Result()
	if err != nil && ctx.Err() != nil {
		err = canceled(context.Cause(ctx))
	}
	return b, err
}

func (f *ChangeFeed) batchOf(b *feed.Batch) ChangeBatch {
	batch := ChangeBatch{Cursor: f.Cursor(), Through: time.Unix(0, b.Through), Gap: b.Gap}
	for i := range b.Changes {
		c := &b.Changes[i]
		change := Change{Key: cmp.Or(c.Subject, c.Key), Kind: ChangeKind(c.Kind), Version: c.At, Null: c.Null, AndOlder: c.AndOlder, Size: int64(c.Size)}
		if !c.ID.IsZero() {
			change.VersionID = VersionID(c.ID.String())
		}
		batch.Changes = append(batch.Changes, change)
	}
	return batch
}
