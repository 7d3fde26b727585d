package sums

import (
	"log/slog"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// FileName is the file of saved sums in a backend's directory; that of another set than 0 has
// the set behind it.
const FileName = "digest"

// Config is what a keeper needs of its backend.
type Config struct {
	FS      vfs.FS
	Dir     string // of the backend
	Backend foci.BackendID
	Key     digest.Key
	Log     *slog.Logger

	// Scan calls yield for the objects with from <= id <= to until it returns false, and says
	// of each to which set it belongs. It must determine the state that it reads before it
	// calls yield for the first time.
	Scan func(from, to foci.ID, yield func(id foci.ID, set uint32, v *record.Vote) bool) error
	// Objects is about how many objects there are, of all sets.
	Objects func() uint64
}

// Keeper is the sums of the objects of one set. See [Sets].
type Keeper struct {
	cfg  Config
	set  uint32
	gate chan struct{} // full: rows are being changed, or a scan takes its state
	grow chan struct{} // the tree is too small
	stop chan struct{}
	once sync.Once
	scan sync.WaitGroup

	mu     sync.Mutex   // guards the fields below
	tree   *digest.Tree // nil: not complete yet
	next   *digest.Tree // being filled by a scan; nil: there is none
	filled int          // its leaves before this one are
	at     segment.Pos  // the log up to here is in the sums
	asked  time.Time    // when sums were asked for last that are not complete
}

// Status describes the sums.
type Status struct {
	Complete bool   // else a scan is under way, and there are no sums yet
	Leaves   int    // of the tree
	Objects  uint64 // in the sums
	Live     string // sum of all objects that are not a lone tombstone
	All      string // sum of all objects
}

// New makes the keeper of a set. Nothing is counted before Start.
func New(cfg Config, set uint32) *Keeper {
	return &Keeper{cfg: cfg, set: set, gate: make(chan struct{}, 1), grow: make(chan struct{}, 1), stop: make(chan struct{})}
}

// Start begins with the index at a position of the log. It uses the saved sums if they
// are of the position unchanged, since which only the position has changed; without
// them it scans the index.
func (k *Keeper) Start(at, unchanged segment.Pos) {
	k.tree, k.at = k.load(unchanged), at
	k.scan.Go(k.run)
}

// Stop ends the scan. Changes are still added.
func (k *Keeper) Stop() {
	k.once.Do(func() { close(k.stop) })
	k.scan.Wait()
}

// Enter commits rows and adds what they change; the log up to at is then in the index.
func (k *Keeper) Enter(changes []digest.Change, at segment.Pos, commit func() error) error {
	k.gate <- struct{}{}
	err := commit()
	if err == nil {
		k.add(changes, at)
	}
	<-k.gate
	return err
}

func (k *Keeper) add(changes []digest.Change, at segment.Pos) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.at = at
	for i := range changes {
		c := &changes[i]
		if c.Set != k.set {
			continue
		}
		if k.tree != nil {
			k.tree.Apply(c)
		}
		if k.next != nil && k.next.Holder(c.Prefix) < k.filled {
			k.next.Apply(c)
		}
	}
	if k.tree != nil && k.tree.Crowded() {
		select {
		case k.grow <- struct{}{}:
		default:
		}
	}
}

// Status describes the sums as they are.
func (k *Keeper) Status() Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree == nil {
		return Status{}
	}
	n := k.tree.Root()
	return Status{Complete: true, Leaves: 1 << k.tree.Depth(), Objects: n.Objects, Live: n.Live.String(), All: n.All.String()}
}

// At is the position up to which the log is in the index, and in the sums.
func (k *Keeper) At() segment.Pos {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.at
}

// Tree returns a copy of the sums, and the position of the log that they are of; nil
// while they are not complete.
func (k *Keeper) Tree() (*digest.Tree, segment.Pos) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree == nil {
		return nil, k.at
	}
	return k.tree.Clone(), k.at
}
