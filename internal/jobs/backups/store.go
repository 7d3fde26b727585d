package backups

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	// patience is how long a request is repeated while the destination is down. The runner repeats a failed round, which
	// continues from its draft.
	patience = 30 * time.Second
	// reportInterval is the time between two reports of progress.
	reportInterval = 2 * time.Second
)

// watchedStore counts the successful reads and writes of a repository, which show that a round makes progress.
type watchedStore struct {
	repo.Store
	calls atomic.Int64
	step  atomic.Pointer[step]
	// mayNotDelete reports that the store has refused a deletion.
	mayNotDelete atomic.Bool
	// wasFull reports that the store has refused a file for lack of space.
	wasFull atomic.Bool
}

// step is the present work of a round.
type step struct {
	name     string
	progress *backup.Progress // progress is nil unless the round is backing up.
}

func (s *watchedStore) begin(name string, progress *backup.Progress) {
	s.step.Store(&step{name, progress})
}

func (s *watchedStore) count(err error) error {
	if err == nil {
		s.calls.Add(1)
	}
	return err
}

func (s *watchedStore) Put(ctx context.Context, name string, data []byte) error {
	err := s.Store.Put(ctx, name, data)
	if vfs.IsFull(err) || s3store.IsFull(err) {
		s.wasFull.Store(true)
	}
	if repo.IsDraft(name) { // Do not count drafts, which a backup stores even while it makes no progress.
		return err
	}
	return s.count(err)
}

func (s *watchedStore) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	b, err := s.Store.Get(ctx, name, offset, length)
	return b, s.count(err)
}

func (s *watchedStore) Delete(ctx context.Context, name string) error {
	err := s.Store.Delete(ctx, name)
	if errors.Is(err, repo.ErrMayNotDelete) {
		s.mayNotDelete.Store(true)
	}
	return s.count(err)
}

// watch calls report whenever the round has made progress, until stop is called.
func (s *watchedStore) watch(ctx context.Context, report func(activity string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		lastText, lastCalls := "", int64(0)
		for wait.For(ctx, reportInterval) {
			text, calls := s.step.Load().String(), s.calls.Load()
			if text != lastText || calls != lastCalls {
				report(text)
			}
			lastText, lastCalls = text, calls
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (s *step) String() string {
	switch {
	case s == nil:
		return ""
	case s.progress == nil:
		return s.name
	}
	text := fmt.Sprintf("%s (%s and %v so far)", s.name, display.Plural(int(s.progress.Objects.Load()), "object"), display.Size(s.progress.Bytes.Load()))
	if mount := s.progress.AwaitedMount.Load(); mount != nil {
		text += "; " + *mount
	}
	return text
}
