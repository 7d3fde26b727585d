package store

import (
	"crypto/rand"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Birth identifies this life of the backend. It is zero for a directory that was made
// before there were births, and stays so.
func (b *Backend) Birth() foci.Birth { return b.identity.Load().Birth }

// New reports whether it is not known that this directory is the backend's first, or
// has taken the place of a lost one: it was made, and [Backend.Settle] was not called
// since, at any start.
func (b *Backend) New() bool { return b.identity.Load().New }

// Settle makes durable that the directory is not new any more.
func (b *Backend) Settle() error {
	return b.rename(func(id *identity) error {
		id.New = false
		return nil
	})
}

// Rebirth gives the directory a new birth, durably, and makes it new: its content is not
// that of the backend.
func (b *Backend) Rebirth() error {
	return b.rename(func(id *identity) (err error) {
		id.New = true
		id.Birth, err = foci.NewUUID(rand.Reader)
		return err
	})
}

// rename changes the identity on the disk.
func (b *Backend) rename(change func(*identity) error) error {
	b.naming.Lock()
	defer b.naming.Unlock()
	if err := b.refusal(); err != nil {
		return err // a directory that is still being opened may be migrated just now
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

// Began is where the log ended when Open found it. It is not before any End of an
// earlier start, unless the directory was replaced by an older copy. It is zero if the
// log is damaged.
func (b *Backend) Began() (segment uint64, offset int64) { return place(b.began.Load()) }

// End is a position that the log has durably reached. It never goes back in the life of
// a directory.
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

// noteBegan notes where the log ends, before the tail is written again in another segment.
func (b *Backend) noteBegan(newest uint64, tail *segment.Tail) {
	end := segment.Pos{Segment: newest, Offset: tail.Proven}
	if n := len(tail.Whole); n > 0 {
		end = tail.Whole[n-1].End()
	}
	b.began.CompareAndSwap(nil, &end)
}
