package job

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
)

// Backlog lists the versions that a mirror has not delivered, although their IDs are older than [Status.Arrived]. Such
// versions come from an import, from another mirror, or from a write that was still in progress at that time.
//
// A Backlog reads the change feed from the mirror's saved cursor. It can also list a version that has already reached
// the destination. It is safe for concurrent use.
type Backlog struct {
	before int64 // before is the cutoff time, in ns since 1970. Only older IDs are listed.
	seed   maphash.Seed

	reading wait.Mutex // reading guards the feed and through fields. Lock it before mu.
	feed    *client.ChangeFeed
	through time.Time

	mu       sync.Mutex // mu guards the fields below.
	versions map[uint64]bool
	// overrun reports that the feed had a gap, or that the backlog exceeded maxBacklog versions. Every version then
	// counts as listed.
	overrun bool
}

// maxBacklog limits the versions of a [Backlog].
const maxBacklog = 1 << 20

// Backlog returns the present backlog of a mirror, for the IDs before the given time. A restored mirror has no cursor, so
// its backlog begins empty.
func (s Store) Backlog(ctx context.Context, status *Status, before time.Time) (*Backlog, error) {
	feed, err := s.Session.Changes(ctx, status.Bucket, status.Job.FeedOptions(status.State.Cursor))
	if err != nil {
		return nil, err
	}
	b := &Backlog{before: before.UnixNano(), seed: maphash.MakeSeed(), feed: feed, versions: map[uint64]bool{}}
	if status.State.Cursor == "" {
		return b, nil
	}
	return b, b.CatchUp(ctx)
}

// CatchUp adds the versions that were stored before the call.
func (b *Backlog) CatchUp(ctx context.Context) error {
	began := time.Now()
	b.reading.Lock()
	defer b.reading.Unlock()
	for !b.through.After(began) && !b.Overrun() {
		batch, err := b.feed.Next(ctx)
		if err != nil {
			return err
		}
		b.add(&batch)
		b.through = batch.Through
	}
	return nil
}

func (b *Backlog) add(batch *client.ChangeBatch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range batch.Changes {
		if c.Kind != client.ChangePut && c.Kind != client.ChangeDeleteMarker {
			continue
		}
		id, err := foci.ParseVersion(string(c.VersionID))
		written := id.Time
		if err != nil { // The bucket is not versioned, so the zero ID stands for the whole key.
			id, written = foci.Version{}, c.Version.Time
		}
		if written < b.before {
			b.versions[b.hash(c.Key, id)] = true
		}
	}
	b.overrun = b.overrun || batch.Gap || len(b.versions) > maxBacklog
}

func (b *Backlog) hash(key string, id foci.Version) uint64 {
	type version struct {
		key string
		id  foci.Version
	}
	return maphash.Comparable(b.seed, version{key, id})
}

// Has reports whether a version might not have reached the destination yet.
func (b *Backlog) Has(key string, id foci.Version) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.overrun || b.versions[b.hash(key, id)] || b.versions[b.hash(key, foci.Version{})]
}

// Overrun reports that the backlog is not known, so that [Backlog.Has] returns true for every version.
func (b *Backlog) Overrun() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.overrun
}

func (b *Backlog) isEmpty() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.overrun && len(b.versions) == 0
}
