package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// A node with [identity.Identity.CopiesLayout] keeps a copy of its layout on each disk, so that the disks are usable
// without the node's own directory. An outdated layout points at token ranges that are gone, so these rules apply:
//
//  1. The node uses a new layout only after it has stored that layout on two majorities. One is a majority of the disks
//     that hold data under the previous layout. The other is a majority of the disks that hold data under the new
//     layout.
//  2. A reader takes the newest copy that it finds, and needs a majority of the disks that hold data under that copy.
//     If the node had used a later layout, rule 1 guarantees that one of these disks would have a newer copy.
//
// Rule 1 is enforced only while the node is the cluster's only node. Otherwise the other nodes have the layout, and a
// node whose only disk has died must still adopt the layout that accepts the replacement.

var errTooFewCopies = errors.New("too few disks have stored the layout")

// layoutCopies writes the copies.
type layoutCopies struct {
	*env
	backends *backendSet
	isOn     bool // isOn is set before the node serves.

	wanted atomic.Pointer[layoutCopy] // wanted is the newest copy. It changes only while backendSet.joining is held.
}

// CheckLayout returns an error if the node's layout is older than its disks, or may have diverged from the cluster's.
func (n *Node) CheckLayout() error { return n.guard.divergence() }

// RecordAddresses makes the layout, and thus each copy, list the node's present addresses.
func (n *Node) RecordAddresses(ctx context.Context) error {
	var addrs []route.Address
	for _, b := range n.binds {
		addrs = append(addrs, b.Addr)
	}
	if own := n.layout.Load().Node(n.self); own == nil || slices.Equal(own.Addrs, addrs) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	_, err := n.layouts.changeLayout(ctx, true, "node "+n.nameOf(n.self)+" has new addresses", func(l *layout.Snapshot) (*layout.Layout, error) {
		return l.EditMembers().SetAddresses(n.self, addrs)
	})
	return err
}

// layoutCopy is the content that the disks should have.
type layoutCopy struct {
	identity.Copy
	snapshot *layout.Snapshot
	text     []byte
}

// copySlot is the copy on one open backend.
type copySlot struct {
	writing wait.Mutex // writing is held during a write, so that a slow write cannot replace a newer copy.
	stored  atomic.Pointer[layoutCopy]
	failure string // failure is the last logged error. It is guarded by the writing lock.
}

// store writes a layout to the disks, and fails if rule 1 forbids its use. The caller holds backendSet.joining.
func (lc *layoutCopies) store(previous, next *layout.Snapshot) error {
	if !lc.isOn || next == nil {
		return nil
	}
	if err := lc.want(next); err != nil {
		return err
	}
	stored := map[foci.BackendID]bool{}
	lacksMajority := func(l *layout.Snapshot) bool {
		return !identity.HasMajority(lc.countedDisks(l), func(id foci.BackendID) bool { return stored[id] && lc.isListedDisk(l, id) })
	}
	both := []*layout.Snapshot{cmp.Or(previous, next), next}
	results, pending := lc.writeAll()
	for ; pending > 0 && slices.ContainsFunc(both, lacksMajority); pending-- {
		r := <-results
		stored[r.disk] = r.isStored
	}
	for _, l := range both {
		if l.HasOneNode() && lacksMajority(l) {
			return &foci.Error{
				Kind: foci.ReadOnly, Msg: fmt.Sprintf("at least half of the %d data disks are missing, failed or full", len(lc.countedDisks(l))),
				Fix: "bring the disks back; if they are gone for good, see foci help survive", Err: foci.Cause(errTooFewCopies),
			}
		}
	}
	return nil
}

// isListedDisk reports whether the served disk has the generation that l lists. A replacement disk must not count
// towards the majority of an earlier layout, because the replaced disk and a third disk would then form a second
// majority with an older copy.
func (lc *layoutCopies) isListedDisk(l *layout.Snapshot, id foci.BackendID) bool {
	b := lc.backends.find(id)
	if birth := l.Backend(id).Birth; b.Backend == nil || !birth.IsZero() {
		return b.Backend != nil && b.Directory().Birth() == birth
	}
	return lc.backends.detector == nil || lc.backends.lost(id) == nil
}

func (lc *layoutCopies) countedDisks(l *layout.Snapshot) []foci.BackendID {
	return slices.DeleteFunc(identity.DataDisks(l.Layout, lc.self), func(id foci.BackendID) bool { return slices.Contains(lc.cfg.LostDisks, id) })
}

// want makes a layout and the present cluster keys the content of the next writes.
func (lc *layoutCopies) want(l *layout.Snapshot) (err error) {
	c := &layoutCopy{Copy: identity.Copy{Node: lc.self, Written: time.Now(), Layout: l.Layout}, snapshot: l}
	if keys := lc.cfg.Auth.Keys(); keys != nil {
		c.KeyFingerprints = identity.FingerprintKeys(keys.All(time.Now()))
	}
	if old := lc.wanted.Load(); old != nil && old.Layout == l.Layout && slices.Equal(old.KeyFingerprints, c.KeyFingerprints) {
		return nil
	}
	if c.text, err = c.Marshal(l); err == nil {
		lc.wanted.Store(c)
	}
	return err
}

type copyResult struct {
	disk     foci.BackendID
	isStored bool
}

// writeAll starts a write on each open disk. The count result is the number of values that the returned channel will
// receive. The caller need not read them.
func (lc *layoutCopies) writeAll() (_ <-chan copyResult, count int) {
	all := lc.backends.list()
	results := make(chan copyResult, len(all))
	for id, b := range all {
		if datadir.IsExtra(b.dir) {
			continue
		}
		count++
		if b.layoutCopy.stored.Load() == lc.wanted.Load() {
			results <- copyResult{id, true}
			continue
		}
		lc.tasks.Go(func() {
			var err error
			hung := b.disk.Run(func() { err = lc.write(b) })
			results <- copyResult{id, hung == nil && err == nil}
		})
	}
	return results, count
}

// write brings the copy of one disk up to date. It may block forever.
func (lc *layoutCopies) write(b servedBackend) error {
	slot := b.layoutCopy
	slot.writing.Lock()
	defer slot.writing.Unlock()
	c := lc.wanted.Load()
	if slot.stored.Load() == c {
		return nil
	}
	err := vfs.WriteFile(b.disk.FS(), filepath.Join(b.dir, identity.CopyFile), c.text)
	if err == nil {
		slot.stored.Store(c)
		slot.failure = ""
	} else if err.Error() != slot.failure {
		slot.failure = err.Error()
		event.Of(lc.log, event.Disk).Warn("cannot store the layout on a disk; the node keeps trying", "dir", b.dir, "err", err)
	}
	return err
}

// refresh gives the copy to the disks that have opened or recovered, and follows a rotation of the cluster key. It
// returns when ctx ends. While nothing changes, it touches no disk.
func (lc *layoutCopies) refresh(ctx context.Context) {
	for lc.isOn && wait.For(ctx, lc.checkInterval()) {
		lc.backends.joining.Lock()
		if c := lc.wanted.Load(); c != nil && lc.backends.guard.divergence() == nil && lc.want(c.snapshot) == nil {
			lc.writeAll()
		}
		lc.backends.joining.Unlock()
	}
}
