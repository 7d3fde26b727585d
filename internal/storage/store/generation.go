package store

import (
	"crypto/rand"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Birth returns the disk generation, a random id that distinguishes this directory from earlier
// directories of the same backend. It is zero for a directory created by a release without disk
// generations.
func (b *Backend) Birth() foci.Birth { return b.identity.Load().Birth }

// New reports whether [Backend.Settle] has not been called since the directory was created or
// given a new generation. Until then it is unknown whether the directory is the backend's first
// or replaces a lost one.
func (b *Backend) New() bool { return b.identity.Load().New }

// Settle durably clears the flag that [Backend.New] reports.
func (b *Backend) Settle() error {
	return b.rename(func(id *identity) error {
		id.New = false
		return nil
	})
}

// Rebirth durably assigns a new disk generation and marks the directory as new. Use it when the
// directory does not hold the data that the backend had.
func (b *Backend) Rebirth() error {
	return b.rename(func(id *identity) (err error) {
		id.New = true
		id.Birth, err = foci.NewUUID(rand.Reader)
		return err
	})
}

// rename applies change to the identity and rewrites backend.json.
func (b *Backend) rename(change func(*identity) error) error {
	b.naming.Lock()
	defer b.naming.Unlock()
	if err := b.refusal(); err != nil {
		return err // a directory that is still being opened may be in the middle of a migration
	}
	id := *b.identity.Load()
	if err := change(&id); err != nil {
		return err
	}
	if err := id.write(b.opts.FS, b.opts.FS.PathJoin(b.opts.Dir, IdentityFile)); err != nil {
		return foci.Errorf(foci.ReadOnly, "backend %s: its identity cannot be written: %w", b.opts.Dir, err)
	}
	b.identity.Store(&id)
	return nil
}

// Began returns the end of the log at the time of Open, or zero if the log is damaged. The
// position is never before an End from an earlier run, unless the directory was rolled back to
// an older copy.
func (b *Backend) Began() (segment uint64, offset int64) { return place(b.began.Load()) }

// End returns a position that the log has durably reached. It never decreases for a given
// directory.
func (b *Backend) End() (segment uint64, offset int64) {
	if p := b.reached.Load(); p != nil {
		return place(p)
	}
	return b.Began()
}

func place(p *segment.Pos) (segment uint64, offset int64) {
	if p == nil {
		return 0, 0
	}
	return p.Segment, int64(p.Offset)
}

// noteBegan records the end of the log before recovery copies the tail to a new segment.
func (b *Backend) noteBegan(newest uint64, tail *segment.Tail) {
	end := segment.Pos{Segment: newest, Offset: tail.Proven}
	if n := len(tail.Whole); n > 0 {
		end = tail.Whole[n-1].End()
	}
	b.began.CompareAndSwap(nil, &end)
}
