package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
)

// WithLease calls read, and keeps the backup from expiring meanwhile. If the read function is interrupted, the backup
// is kept for another day, so that the reader can resume. If the repository cannot be written, WithLease calls the warn
// function and then calls read without a lease.
func WithLease(ctx context.Context, from Source, warn func(error), read func() error) error {
	s, ok := from.(*stored)
	if !ok {
		return read()
	}
	end, err := repo.Lease(ctx, s.store, s.m.ID)
	if errors.Is(err, foci.NotFound) || ctx.Err() != nil && err != nil {
		return err
	}
	if errors.Is(err, repo.ErrPast) { // A schedule's removals do not change the past.
		return read()
	}
	if err != nil {
		warn(fmt.Errorf("the repository cannot be written to record that the backup is in use, so a schedule could remove the backup while it is being read: %w", err))
		return read()
	}
	err = read()
	isRefused := errors.Is(err, foci.Invalid) || errors.Is(err, foci.NotFound) || errors.Is(err, foci.Denied)
	isDeclined := errors.Is(err, foci.Canceled) && ctx.Err() == nil // The user has declined a prompt.
	end(err == nil || isRefused || isDeclined || errors.Is(err, ErrIncomplete))
	return err
}
