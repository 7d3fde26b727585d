package store

import (
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Directory owns backend.json, which holds the disk generation and the flag that makes the backend
// keep all history. It also tracks the log positions by which a node detects a rolled-back
// directory.
type Directory struct {
	health *health
	opts   *Options
	log    *slog.Logger

	fileMu       sync.Mutex               // held while backend.json or left.json is written
	identity     atomic.Pointer[identity] // content of backend.json
	keepsHistory atomic.Bool
	endAtOpen    atomic.Pointer[segment.Pos] // end of the log at Open
	visibleEnd   atomic.Pointer[segment.Pos] // end of the newest visible batch; nil: none since Open
}

// Birth returns the disk generation, a random id that distinguishes this directory from earlier
// directories of the same backend. It is zero for a directory created by a release without disk
// generations.
func (d *Directory) Birth() foci.Birth { return d.identity.Load().Birth }

// IsNew reports whether [Directory.ClearNew] has not been called since the directory was created or
// given a new generation. Until then it is unknown whether the directory is the backend's first
// or replaces a lost one.
func (d *Directory) IsNew() bool { return d.identity.Load().New }

// ClearNew durably clears the flag that [Directory.IsNew] reports.
func (d *Directory) ClearNew() error {
	return d.updateIdentity(func(id *identity) error {
		id.New = false
		return nil
	})
}

// Rebirth durably assigns a new disk generation and marks the directory as new. Use it when the
// directory does not hold the data that the backend had.
func (d *Directory) Rebirth() error {
	return d.updateIdentity(func(id *identity) (err error) {
		id.New = true
		id.Birth, err = foci.NewUUID(rand.Reader)
		return err
	})
}

// updateIdentity applies change to the identity and rewrites backend.json.
func (d *Directory) updateIdentity(change func(*identity) error) error {
	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	if err := d.health.writeRefusal(); err != nil {
		return err // a directory that is still being opened may be in the middle of a migration
	}
	id := *d.identity.Load()
	if err := change(&id); err != nil {
		return err
	}
	if err := id.write(d.opts.FS, d.opts.FS.PathJoin(d.opts.Dir, IdentityFile)); err != nil {
		return foci.Errorf(foci.ReadOnly, "backend %s: cannot write the identity file: %w", d.opts.Dir, err)
	}
	d.identity.Store(&id)
	return nil
}

// LogEndAtOpen returns the end of the log at the time of Open, or zero if the log is damaged. The
// position is never before a position that LogEnd returned in an earlier run, unless the directory
// was rolled back to an older copy.
func (d *Directory) LogEndAtOpen() (segment uint64, offset int64) {
	return splitPos(d.endAtOpen.Load())
}

// LogEnd returns a position that the log has durably reached. It never decreases for a given
// directory.
func (d *Directory) LogEnd() (segment uint64, offset int64) {
	if p := d.visibleEnd.Load(); p != nil {
		return splitPos(p)
	}
	return d.LogEndAtOpen()
}

func splitPos(p *segment.Pos) (segment uint64, offset int64) {
	if p == nil {
		return 0, 0
	}
	return p.Segment, int64(p.Offset)
}

// setLogEndAtOpen records the end of the log before recovery copies the tail to a new segment.
func (d *Directory) setLogEndAtOpen(newest uint64, tail *segment.Tail) {
	end := segment.Pos{Segment: newest, Offset: tail.Proven}
	if n := len(tail.Whole); n > 0 {
		end = tail.Whole[n-1].End()
	}
	d.endAtOpen.CompareAndSwap(nil, &end)
}
