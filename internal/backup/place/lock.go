package place

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// locksAtOnce is how many locks are extended concurrently.
const locksAtOnce = 16

// Lock makes sure that every file that a backup needs is locked for the bucket's default retention. The result is zero for
// a directory, and for a bucket without a default retention. If the store refuses an extension, Lock returns the locks
// as they are, together with the error. Lock calls progress after each file, from several goroutines.
//
// The argument earlier is the previous result. If that result describes the backup's parent and is still long enough,
// Lock skips the files that come from the parent.
func (p *Place) Lock(ctx context.Context, id string, earlier backupplan.Lock, progress func()) (backupplan.Lock, error) {
	if p.s3 == nil {
		return backupplan.Lock{}, nil
	}
	locker, err := p.s3.NewLocker(ctx)
	if locker == nil {
		return backupplan.Lock{}, err
	}
	m, err := repo.Open(ctx, p.Store, id, nil)
	if err != nil {
		return backupplan.Lock{}, err
	}
	keyFiles, err := p.Repository.KeyFiles(ctx, id)
	if err != nil {
		return backupplan.Lock{}, err
	}
	var locks weakestLock
	inherited := s3repo.Lock{Mode: minio.RetentionMode(strings.ToUpper(earlier.Mode)), Until: earlier.Until}
	skipsInherited := earlier.Backup == m.Parent && inherited.IsAtLeast(locker.Needed)
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(locksAtOnce)
	extend := func(name string) {
		if writer := repo.WriterOf(name); skipsInherited && writer != "" && writer != id {
			locks.add(inherited, nil)
			return
		}
		eg.Go(func() error {
			l, err := locker.Extend(ctx, name)
			switch {
			case err == nil || foci.KindOf(err) == foci.Denied:
				locks.add(l, err)
			case foci.KindOf(err) != foci.NotFound: // The verification reports a missing file.
				return err
			}
			progress()
			return nil
		})
	}
	for _, name := range keyFiles {
		extend(name)
	}
	err = repo.EachFile(ctx, p.Store, m, extend)
	if err = cmp.Or(eg.Wait(), err); err != nil {
		return backupplan.Lock{}, err
	}
	if locks.weakest == nil || locks.weakest.Until.IsZero() {
		return backupplan.Lock{}, locks.refusal
	}
	if locks.refusal == nil && locks.weakest.Mode == minio.Governance && locker.Needed.Mode == minio.Compliance {
		locks.refusal = &foci.Error{
			Kind: foci.Denied, Msg: "the store keeps the older files in governance mode, although the bucket's default is compliance",
			Fix: "allow s3:BypassGovernanceRetention for one backup, or back up to a new location",
		}
	}
	return backupplan.Lock{Backup: id, Mode: strings.ToLower(string(locks.weakest.Mode)), Until: locks.weakest.Until.UTC().Truncate(time.Second)}, locks.refusal
}

// weakestLock combines the locks of a backup's files.
type weakestLock struct {
	mu      sync.Mutex
	weakest *s3repo.Lock // weakest is nil until the first file.
	refusal error
}

func (w *weakestLock) add(l s3repo.Lock, refusal error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.weakest, w.refusal = new(cmp.Or(w.weakest, &l).Meet(l)), cmp.Or(w.refusal, refusal)
}
