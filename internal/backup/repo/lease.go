package repo

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
)

// A lease is an empty file that keeps a backup from expiring while a reader uses it. The file's name has the time of its
// renewal, so one listing shows all leases, whoever owns their files.
//
// A reader stores its lease and then checks that the manifest exists. A remover deletes the manifest and then lists the leases,
// before it deletes any data. At least one of them therefore sees the other.
var leaseName = regexp.MustCompile(`^backups/(` + idPattern + `)\.reading-(\d{1,12})-[A-Z0-9]+$`)

const (
	// leaseTTL is long enough to resume an interrupted restore on the next day, and to tolerate clocks that are set to
	// the wrong time zone.
	leaseTTL = 36 * time.Hour
	// leaseRenewal is the time between two renewals of a lease.
	leaseRenewal = time.Hour
)

// Lease keeps a complete backup from expiring. It fails with NotFound if the backup has just been removed, and with
// another error kind if the store cannot be written. The caller must call the returned end function, which stops the
// renewals. Unless its isFinished argument is true, the lease then lasts for another day, in which the reader may
// resume.
func Lease(ctx context.Context, s Store, id string) (end func(isFinished bool), err error) {
	put := func() (string, error) {
		name := rootPath(id, fmt.Sprintf(".reading-%d-%s", time.Now().Unix(), rand.Text()[:8]))
		return name, s.Put(ctx, name, nil)
	}
	name, err := put()
	if err != nil {
		return nil, err
	}
	if isComplete, err := exists(ctx, s, id, completeSuffix); err == nil && !isComplete {
		_ = s.Delete(ctx, name) // The lease also ends by itself.
		return nil, noBackup(s, id)
	}
	renewing, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for wait.For(renewing, leaseRenewal) {
			if renewed, err := put(); err == nil { // After an error, the earlier lease is still valid.
				_ = s.Delete(ctx, name)
				name = renewed
			}
		}
	})
	return func(isFinished bool) {
		stop()
		running.Wait()
		if isFinished {
			_ = s.Delete(ctx, name) // The lease also ends by itself.
		}
	}, nil
}

// Leased returns the IDs of the backups that have a lease. It deletes the leases that have ended.
func Leased(ctx context.Context, s Store) (map[string]bool, error) {
	leased := map[string]bool{}
	err := eachLease(ctx, s, func(name, id string, renewed time.Time) {
		if time.Since(renewed).Abs() < leaseTTL {
			leased[id] = true
		} else {
			_ = s.Delete(ctx, name) // The next call tries again.
		}
	})
	return leased, err
}

// eachLease calls visit after the listing has ended, so that visit may delete files.
func eachLease(ctx context.Context, s Store, visit func(name, id string, renewed time.Time)) error {
	var matches [][]string
	err := s.List(ctx, "backups", func(name string, _ int64) error {
		if match := leaseName.FindStringSubmatch(name); match != nil {
			matches = append(matches, match)
		}
		return nil
	})
	for _, match := range matches {
		seconds, _ := strconv.ParseInt(match[2], 10, 64) // The pattern admits only small numbers.
		visit(match[0], match[1], time.Unix(seconds, 0))
	}
	return err
}

// endLeases ends the leases of the backups that an operator removes.
func endLeases(ctx context.Context, s Store, removed []Backup) error {
	return eachLease(ctx, s, func(name, id string, _ time.Time) {
		if slices.ContainsFunc(removed, func(b Backup) bool { return b.ID == id }) {
			_ = s.Delete(ctx, name) // A leftover lease only delays garbage collection.
		}
	})
}

// hasOrphanedLease reports whether a reader has stored its lease while the backup was being removed.
func hasOrphanedLease(ctx context.Context, s Store) (bool, error) {
	leased, err := Leased(ctx, s)
	if len(leased) == 0 || err != nil {
		return false, err
	}
	ids, err := IDs(ctx, s)
	for _, id := range ids {
		delete(leased, id)
	}
	return len(leased) > 0, err
}

// IDs returns the IDs of the complete backups, oldest first. It reads no manifest.
func IDs(ctx context.Context, s Store) (ids []string, err error) {
	roots, err := listRoots(ctx, s)
	for _, r := range roots {
		if !r.draft {
			ids = append(ids, r.id)
		}
	}
	return ids, err
}
