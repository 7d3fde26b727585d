package place

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/repo"
)

// quickFiles is the number of data files whose versions a quick search for tampering lists. That takes about ten requests.
const quickFiles = 10_000

var errEnough = errors.New("the search has listed enough files")

// Suspect searches the versions of a repository's files for signs of tampering. It returns nil if it finds none, or if the
// location shows no versions. The repository need not exist any more. Unless isThorough is set, the search for the
// first sign covers only a part of the data files.
//
// The repository as of the result's time Finished has no signs. Suspect checks that, because a later change can hide an
// earlier change, for example by deleting the backup whose data was destroyed first.
//
// If that time does not lead to the backup, the store's timestamps are forged. Finished is then the present, as of which
// [repo.Authentic] ignores the forged versions.
func Suspect(ctx context.Context, l Location, a Access, isThorough bool) (found *repo.Tampering) {
	if l.Dir != "" {
		return nil
	}
	then := a
	for found == nil || found.Backup != "" {
		earlier := then.examine(ctx, l, isThorough || found != nil)
		if earlier == nil || earlier.Backup == "" && found != nil {
			break
		}
		found, then.AsOf = earlier, earlier.Finished
	}
	if found == nil || found.Backup != "" && then.newestBackup(ctx, l) >= found.Backup {
		return found
	}
	if !a.AsOf.IsZero() {
		return nil
	}
	then.AsOf = time.Now().Truncate(time.Millisecond)
	switch newest := then.newestBackup(ctx, l); {
	case newest != "" && (found.Backup != "" || newest != a.newestBackup(ctx, l)):
		found.Backup, found.Finished = newest, then.AsOf
	case found.Backup == "": // The sign hides nothing. It may come from an abandoned first attempt.
		return nil
	}
	return found
}

// newestBackup returns the ID of the newest complete backup with a readable manifest as of a.AsOf, or "".
func (a *Access) newestBackup(ctx context.Context, l Location) string {
	p, err := Open(ctx, l, *a)
	if err != nil {
		return ""
	}
	defer p.Close()
	all, _ := repo.List(ctx, p.Store) // The caller's own requests report a failure.
	for _, b := range slices.Backward(all) {
		if b.Complete && b.Manifest != nil {
			return b.ID
		}
	}
	return ""
}

// HidingObject returns the key of an object that hides a folder of the repository, or ""; see [s3repo.Store.HidingObject].
func HidingObject(ctx context.Context, l Location, a Access) string {
	if l.Dir != "" {
		return ""
	}
	store, err := a.connectS3(ctx, l)
	if err != nil {
		return ""
	}
	defer store.S3.Close()
	return store.HidingObject(ctx)
}

// examine returns the earliest sign in the repository as of a.AsOf. It ignores errors, because the caller's own
// requests report an unreachable store, and a key pair need not have the right to list versions.
func (a *Access) examine(ctx context.Context, l Location, isThorough bool) *repo.Tampering {
	store, err := a.connectS3(ctx, l)
	if err != nil {
		return nil
	}
	defer store.S3.Close()
	var history repo.History
	for i, prefix := range slices.Concat([]string{"backups/", repo.MarkerName}, cryptrepo.LastingPrefixes(), []string{"data/"}) {
		files := 0
		isVersioned, err := store.Versions(ctx, prefix, a.AsOf, func(name string, versions []repo.Version) error {
			history.Add(name, versions)
			if files++; files >= quickFiles && !isThorough && prefix == "data/" {
				return errEnough
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) || i == 0 && !isVersioned {
			return nil
		}
	}
	p, err := Open(ctx, l, *a)
	if err != nil {
		return history.Suspect(ctx, nil, isThorough)
	}
	defer p.Close()
	return history.Suspect(ctx, p.Store, isThorough)
}
