package fsexport

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const (
	// maxOpen is how many file systems a pool keeps open. All exports of a file system share one volume.
	maxOpen = 8
	// maxIdle is how long an unused file system stays open.
	maxIdle = time.Minute
	// maxAttempts limits how often an operation is retried after its file system was replaced or exceeded a limit.
	maxAttempts = 3
)

// Pool reads exports. It is safe for concurrent use, and sends no requests while it is not in use. An operation holds its
// file system only while it waits for the cluster, so a slow download does not occupy the pool.
type Pool struct {
	client *client.Client
	log    *slog.Logger
	dirs   *dirCache

	mu      sync.Mutex // guards the fields below
	slots   []*slot    // slots is sorted by the time at which each slot's last use began.
	closed  bool
	changed chan struct{} // changed is closed when a slot has been opened or released. It is nil if no operation is waiting.
	timer   *time.Timer   // timer closes idle file systems. It is nil while there are no slots.
}

// slot is the place of one file system in a pool. The pool's mutex guards its fields.
type slot struct {
	name    string
	fs      *fileSystem // fs is nil while the first user opens the file system.
	users   int
	usedAt  time.Time
	retired bool // retired reports that the slot takes no new users, and is closed after the last one.
}

// NewPool returns an empty pool. The client must have the right to read the file systems. The logger may be nil.
func NewPool(c *client.Client, log *slog.Logger) *Pool {
	return &Pool{client: c, log: log, dirs: newDirCache()}
}

// Close closes the file systems. A running operation closes its file system when it ends, and later operations fail.
func (p *Pool) Close() {
	p.update(func() { p.closed = true })
}

// use runs an operation on a file system. If the volume turns out to be out of date afterwards, the operation may have
// mixed the objects of two file systems. The use method then discards the result, and repeats the operation on a new
// volume.
func (p *Pool) use(ctx context.Context, name string, op func(fs *fileSystem) error) error {
	for range maxAttempts {
		s, err := p.acquire(ctx, name)
		if err != nil {
			return err
		}
		err = op(s.fs)
		current, checkErr := s.fs.isCurrent(ctx)
		p.release(s, checkErr == nil && !current)
		switch {
		case checkErr != nil:
			return checkErr
		case current:
			return s.fs.explain(err)
		}
	}
	return unavailable("the export's file system keeps being replaced, or exceeds the limits of a node", "try again, and then run foci fs check")
}

// acquire returns an open slot, which the caller must release.
func (p *Pool) acquire(ctx context.Context, name string) (*slot, error) {
	for {
		s, isNew, changed, err := p.tryAcquire(name)
		switch {
		case err != nil:
			return nil, err
		case isNew:
			return s, p.open(ctx, s)
		case s != nil:
			return s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, canceled(ctx)
		}
	}
}

// tryAcquire returns a slot, or a channel to wait for. If the slot is new, the caller must open it.
func (p *Pool) tryAcquire(name string) (s *slot, isNew bool, changed <-chan struct{}, err error) {
	var evicted *slot
	defer func() { p.closeSlots(evicted) }()
	p.mu.Lock()
	defer p.mu.Unlock()
	found := slices.IndexFunc(p.slots, func(s *slot) bool { return s.name == name && !s.retired })
	unused := slices.IndexFunc(p.slots, func(s *slot) bool { return s.users == 0 })
	switch {
	case p.closed:
		return nil, false, nil, foci.Errorf(foci.Closed, "the reader of exports is closed")
	case found >= 0 && p.slots[found].fs != nil:
		s = p.slots[found]
		p.slots = slices.Delete(p.slots, found, found+1)
	case found < 0 && len(p.slots) < maxOpen:
		s = &slot{name: name}
	case found < 0 && unused >= 0:
		s, evicted = &slot{name: name}, p.slots[unused]
		p.slots = slices.Delete(p.slots, unused, unused+1)
	default:
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		return nil, false, p.changed, nil
	}
	s.users++
	p.slots = append(p.slots, s)
	return s, s.fs == nil, nil, nil
}

// open opens the file system of a new slot. If that fails, open releases the slot.
func (p *Pool) open(ctx context.Context, s *slot) error {
	fs, err := openFileSystem(ctx, p.client, s.name, p.log)
	if err != nil {
		p.release(s, true)
		return err
	}
	p.update(func() { s.fs = fs })
	return nil
}

func (p *Pool) release(s *slot, retire bool) {
	p.update(func() {
		s.users--
		s.usedAt, s.retired = time.Now(), s.retired || retire
	})
}

// update calls the change function under the lock, wakes the waiting operations, and closes the slots that are not
// needed.
func (p *Pool) update(change func()) {
	var unneeded []*slot
	defer func() { p.closeSlots(unneeded...) }()
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.slots = slices.DeleteFunc(p.slots, func(s *slot) bool {
		if s.users > 0 || !s.retired && !p.closed && time.Since(s.usedAt) < maxIdle {
			return false
		}
		unneeded = append(unneeded, s)
		return true
	})
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
	switch {
	case p.timer == nil && len(p.slots) > 0:
		p.timer = time.AfterFunc(maxIdle/2, func() { p.update(func() { p.timer = nil }) })
	case p.timer != nil && len(p.slots) == 0 && p.timer.Stop():
		p.timer = nil
	}
}

func (p *Pool) closeSlots(slots ...*slot) {
	for _, s := range slots {
		if s != nil && s.fs != nil {
			s.fs.close()
			p.dirs.forget(s.fs)
		}
	}
}

func canceled(ctx context.Context) error {
	return &foci.Error{Kind: foci.Canceled, Msg: "the read of the export was canceled", Err: foci.Cause(errors.Join(ctx.Err(), context.Cause(ctx)))}
}
