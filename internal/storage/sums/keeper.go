package sums

import (
	"log/slog"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// FileName is the name of the saved sums in a backend's directory. Sets other than 0 append
// their number.
const FileName = "digest"

// Config gives a Keeper access to its backend.
type Config struct {
	FS      vfs.FS
	Dir     string // the backend's directory
	Backend foci.BackendID
	Key     digest.Key
	Log     *slog.Logger

	// Scan calls yield for the objects with from <= id <= to, and their sets, until yield
	// returns false. It must take its snapshot before the first call of yield.
	Scan func(from, to foci.ID, yield func(id foci.ID, set uint32, v *record.ReplicaState) bool) error
	// Objects returns the approximate number of objects in all sets.
	Objects func() uint64
}

// Keeper maintains the sums of the objects in one set. See [Sets].
type Keeper struct {
	cfg  Config
	set  uint32
	gate chan struct{} // a lock, held while rows change or a scan takes its snapshot
	grow chan struct{} // signals that the tree is too small
	stop chan struct{}
	once sync.Once
	scan sync.WaitGroup

	mu                sync.Mutex   // guards the fields below
	tree              *digest.Tree // nil: not complete yet
	next              *digest.Tree // being filled by a scan; nil: there is none
	filled            int          // the scan has started on all leaves of next below this index
	at                segment.Pos  // the sums cover the log up to this position
	lastUrgentRequest time.Time    // when a backend receiving a range transfer last requested sums that were incomplete
}

// Status describes the sums.
type Status struct {
	Complete bool   // false while the first scan is running and no sums exist
	Leaves   int    // number of leaves in the tree
	Objects  uint64 // number of objects in the sums
	Live     string // sum of all objects that are not a lone tombstone
	All      string // sum of all objects
}

// New returns the Keeper for a set of groups. It computes no sums until Start is called.
func New(cfg Config, set uint32) *Keeper {
	return &Keeper{cfg: cfg, set: set, gate: make(chan struct{}, 1), grow: make(chan struct{}, 1), stop: make(chan struct{})}
}

// Start starts the keeper. indexPos is the log position that the index has reached. lastChangePos is a position after
// which no object has changed, or zero if no such position is known. Start uses the saved sums if they were saved at
// lastChangePos, and scans the index otherwise.
func (k *Keeper) Start(indexPos, lastChangePos segment.Pos) {
	k.tree, k.at = k.load(lastChangePos), indexPos
	k.scan.Go(k.run)
}

// Stop stops the scan. Later changes are still added to the sums.
func (k *Keeper) Stop() {
	k.once.Do(func() { close(k.stop) })
	k.scan.Wait()
}

// Enter calls commit and adds changes to the sums, atomically with respect to scans. endPos is the
// log position that the commit reaches.
func (k *Keeper) Enter(changes []digest.Change, endPos segment.Pos, commit func() error) error {
	k.gate <- struct{}{}
	err := commit()
	if err == nil {
		k.add(changes, endPos)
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
		if k.next != nil && k.next.LeafIndex(c.Prefix) < k.filled {
			k.next.Apply(c)
		}
	}
	if k.tree != nil && k.tree.Crowded() {
		wait.Signal(k.grow)
	}
}

// Status returns the current state of the sums.
func (k *Keeper) Status() Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree == nil {
		return Status{}
	}
	n := k.tree.Root()
	return Status{Complete: true, Leaves: 1 << k.tree.Depth(), Objects: n.Objects, Live: n.Live.String(), All: n.All.String()}
}

// At returns the log position up to which both the index and the sums are current.
func (k *Keeper) At() segment.Pos {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.at
}

// Tree returns a copy of the sums and their log position. The tree is nil while the sums are
// incomplete.
func (k *Keeper) Tree() (*digest.Tree, segment.Pos) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree == nil {
		return nil, k.at
	}
	return k.tree.Clone(), k.at
}
