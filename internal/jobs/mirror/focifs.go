package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/fsreplica"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// fileSystemTarget sends the snapshots of a file system to another Foci cluster. Round is not safe for
// concurrent use.
type fileSystemTarget struct {
	*fociKeys
	src     *Source
	replica *fsreplica.Replica
	// journal follows the journal slots that were written since the last complete round began. Every change of
	// the file system is committed by such a slot. It is nil if the next round must take a snapshot.
	journal *client.ChangeFeed
}

func newFileSystemTarget(src *Source, dst *client.Client, spec Spec) FileSystemTarget {
	spec.SkipEncrypted = false // A snapshot is consistent only with all its objects.
	return &fileSystemTarget{fociKeys: newFociKeys(dst, spec), src: src, replica: fsreplica.Open(dst, spec.Bucket)}
}

// Close implements [FileSystemTarget]. The caller owns the client.
func (t *fileSystemTarget) Close() error { return nil }

// Prepare implements [FileSystemTarget].
func (t *fileSystemTarget) Prepare(ctx context.Context) (notes []string, err error) {
	source := t.src.Settings().Encryption
	if _, err := t.encryptionFor(ctx, source); err != nil {
		return nil, err
	}
	if err := t.replica.Prepare(ctx, t.src.Client, t.src.Bucket, t.options.Adopt); err != nil {
		return nil, err
	}
	e, notes, err := t.chooseEncryption(ctx, source)
	if e != nil && t.cluster.Bucket(t.options.Bucket).Encryption.IsZero() {
		err = t.cluster.SetBucket(ctx, t.options.Bucket, client.BucketSettings{Encryption: e, Why: fociWhy})
	}
	if !t.options.Delete {
		notes = append(notes, fmt.Sprintf("the destination keeps every snapshot until it has %d, and then thins out the snapshots that are closest in time", fsreplica.MaxKept))
	}
	return append(notes, "the destination is read-only until foci fs promote; the source's own snapshots, schedule and quota are not copied"), err
}

// Check implements [FileSystemTarget].
func (t *fileSystemTarget) Check(ctx context.Context) error {
	return t.replica.Check(ctx, t.src.Client, t.src.Bucket)
}

// Round implements [FileSystemTarget].
func (t *fileSystemTarget) Round(ctx context.Context) (through time.Time, err error) {
	if began := time.Now(); t.journal != nil && t.isIdle(ctx, began) {
		if has, err := t.replica.HasSnapshot(ctx); err != nil || has { // A rebuilt destination has none.
			return began, cmp.Or(err, runner.ErrSkipped)
		}
	}
	t.journal = nil
	journal, err := t.src.Session.Changes(ctx, t.src.Bucket, client.ChangeOptions{Prefix: fsformat.JournalPrefix})
	if err != nil {
		return through, err
	}
	began := time.Now()
	_, err = t.replica.Send(ctx, t.src.Client, t.src.Bucket, fsreplica.SendOptions{
		Report: t.src.Report, RecentOnly: t.options.Delete,
		Pace: func(ctx context.Context, n int) error {
			return t.src.bandwidth.pay(ctx, n, func() { t.src.Report(pacedActivity) })
		},
		Encrypt: func(ctx context.Context, key string) (client.Encryption, error) {
			return t.encryptionFor(ctx, client.Encryption{Key: key})
		},
	})
	if err != nil {
		return through, err
	}
	t.journal = journal
	return began, nil
}

// idlePatience limits the wait for the change feed. If the feed is slow, taking a snapshot anyway is always correct.
const idlePatience = 30 * time.Second

// isIdle reports whether the feed proves that no slot was written before the given time.
func (t *fileSystemTarget) isIdle(ctx context.Context, until time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, idlePatience)
	defer cancel()
	for {
		batch, err := t.journal.Next(ctx)
		if err != nil || ctx.Err() != nil || batch.Gap || len(batch.Changes) > 0 {
			return false
		}
		if !batch.Through.Before(until) {
			return true
		}
	}
}

// Verify implements [FileSystemTarget].
func (t *fileSystemTarget) Verify(ctx context.Context, content bool, report func(Difference)) error {
	return t.replica.Verify(ctx, t.src.Client, t.src.Bucket, content, func(p fsreplica.Problem) {
		d := Difference{Key: foci.Clip(p.Key), Kind: Differs, Detail: p.Detail}
		if p.Missing {
			d.Kind = Missing
		}
		report(d)
	})
}
