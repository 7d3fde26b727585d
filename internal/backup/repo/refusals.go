package repo

import (
	"context"
	"errors"
)

var (
	// ErrMayNotDelete is in the chain of the error of [Store.Delete] if the store does not allow the deletion.
	ErrMayNotDelete = errors.New("the key pair may not delete")
	// ErrPast is the error of every change to a store that shows an earlier state of a repository.
	ErrPast = errors.New("an earlier state of the repository cannot be changed")
)

// Tidy deletes a file that does no harm if it stays. It succeeds if the store allows no deletion, because only the removal
// of backups needs that right.
func Tidy(ctx context.Context, s Store, name string) error {
	if err := s.Delete(ctx, name); !errors.Is(err, ErrMayNotDelete) {
		return err
	}
	return nil
}
