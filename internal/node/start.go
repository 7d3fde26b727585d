package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/node/chunkgc"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/node/rollback"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// lockFile is the file that the node locks to keep other processes out of its directory.
const lockFile = "LOCK"

func (n *Node) start() error {
	if err := n.lockDir(); err != nil {
		return err
	}
	if err := n.keyFile.open(); err != nil {
		return err
	}
	if err := n.identify(); err != nil {
		return err
	}
	n.setGuard(n.backends.id.CopiesLayout)
	before := maps.Clone(n.backends.id.Backends)
	if err := n.backends.openBackends(n.layout.Load()); err != nil {
		return err
	}
	if !maps.Equal(before, n.backends.id.Backends) {
		if err := n.backends.save(); err != nil {
			return err
		}
	}
	n.backends.recordDisks()
	if err := n.keyFile.checkAtStart(); err != nil {
		return err
	}
	n.layouts.recheckRefusedLayout()
	n.layouts.copies.isOn = n.backends.id.CopiesLayout
	if n.guard.divergence() == nil {
		_ = n.layouts.copies.store(nil, n.layout.Load()) // The error is ignored, because the layout is already in use and status reports the failed disks.
	}
	n.backends.detector = rollback.New(rollback.Config{
		FS: n.nodeDir.FS(), Dir: n.cfg.Dir, Self: n.self, Backends: n.backends.stores(), Dirs: n.backends.dirs(), Reinitialized: n.backends.id.Anew,
		Host: rollbackHost{n}, Log: n.log, HasLate: len(n.backends.dirs()) > len(n.backends.list()),
	})
	if err := n.refuseOlderCopies(); err != nil {
		return err
	}
	n.nodeDir.Start(nil)
	return n.serve()
}

// refuseOlderCopies fails if half or more of a single machine's disks were rolled back. The other disks could not refill
// them. The refusal comes before the disks are marked as lost, so the newer copies can still return.
func (n *Node) refuseOlderCopies() error {
	l := n.layout.Load()
	if l == nil || !l.HasOneNode() {
		return nil
	}
	disks, older := n.layouts.copies.countedDisks(l), 0
	for _, id := range disks {
		if v := n.backends.detector.Validate(id); v == diskgen.RolledBack || v == diskgen.Diverged {
			older++
		}
	}
	if older == 0 || 2*older < len(disks) {
		return nil
	}
	return &foci.Error{
		Kind: foci.NotReady, Msg: fmt.Sprintf("%d of %d disks are older copies, which lack acknowledged writes", older, len(disks)),
		Fix: "mount the newer copies; to give up those writes, delete " + n.backends.detector.Path() + ", start the node, and run foci repair run",
	}
}

// lockDir creates the node's directory and locks it against other processes.
func (n *Node) lockDir() error {
	if err := vfs.MkdirAll(n.nodeDir.FS(), n.cfg.Dir); err != nil {
		return notWritable(n.cfg.Dir, "the directory cannot be created", err)
	}
	lock, err := n.nodeDir.FS().Lock(filepath.Join(n.cfg.Dir, lockFile))
	switch {
	case err == nil:
		n.lock = lock
		return n.nodeDir.Attach()
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS), errors.Is(err, syscall.ENOSPC):
		return notWritable(n.cfg.Dir, "the directory cannot be locked", err)
	}
	return &foci.Error{Kind: foci.Busy, Where: n.cfg.Dir, Msg: "the directory is in use by another process", Err: err, Fix: "stop the node that uses this directory, or choose another directory"}
}

// save persists the node's identity. If the disk is full, it uses the spare file.
func (bs *backendSet) save() error {
	bs.id.Saved++
	err := bs.id.Save(bs.nodeDir.FS(), bs.cfg.Dir)
	if err == nil {
		if err := identity.MakeSpare(bs.nodeDir.FS(), bs.cfg.Dir); err != nil {
			bs.log.Warn("cannot create the spare identity file, so the node will not be able to start on a full disk", "err", err)
		}
		return nil
	}
	if vfs.IsFull(err) {
		bs.log.Error("the disk is full: the node saves its identity in the preallocated spare file", "dir", bs.cfg.Dir, "err", err)
		spareErr := bs.id.SaveSpare(bs.nodeDir.FS(), bs.cfg.Dir)
		if spareErr == nil {
			return nil
		}
		err = errors.Join(err, spareErr)
	}
	return notWritable(filepath.Join(bs.cfg.Dir, identity.File), "the file cannot be written", err)
}

func notWritable(where, what string, err error) error {
	return &foci.Error{Kind: foci.ReadOnly, Where: where, Msg: what, Err: err, Fix: "free disk space, or choose a directory that this user may write to"}
}

// identify determines the node's identity and its layout.
func (n *Node) identify() error {
	id, found, err := identity.LoadNewest(n.nodeDir.FS(), n.cfg.Dir)
	if err != nil {
		return err
	}
	if found && id.Cluster != n.cfg.Cluster {
		return &foci.Error{Kind: foci.Denied, Where: n.cfg.Dir, Msg: "the directory belongs to cluster " + id.Cluster + ", not to " + n.cfg.Cluster, Fix: "choose another directory, or select that cluster with --cluster or in foci.toml"}
	}
	l, err := n.newestLayout()
	if err != nil {
		return err
	}
	if id.Node, err = n.decideID(id.Node, l); err != nil {
		return err
	}
	id.Cluster = n.cfg.Cluster
	n.pickIncarnation(&id)
	id.Uploads = id.Uploads.Next(chunkgc.AgeOf(n.cfg.UploadAge), n.cfg.Now())
	n.backends.id, n.self = id, id.Node
	n.backends.savedDisks.Store(&id.Disks)
	if n.cfg.Auth, err = n.cfg.Auth.For(n.cfg.Cluster, id.Node, n.cfg.Role); err != nil {
		return err
	}
	if l != nil {
		n.enforceRevocations(l)
	}
	if err := n.findBinds(l); err != nil {
		return err
	}
	// Save the incarnation before using it, so that it is never reused.
	return n.backends.save()
}

// pickIncarnation picks a new incarnation for this start. Incarnations are in milliseconds, so two copies of
// a directory almost never pick the same value, and peers can reject the older copy.
//
// A stored incarnation that is too far ahead of the clock is ignored, because other nodes would reject it. That happens
// if the clock was far ahead at an earlier start, or is far behind at this start. The new incarnation then comes from
// the clock, or is chosen to exceed those recent incarnations that are not too far ahead. An incarnation is therefore
// reused only if the clock repeats a millisecond and none of the last [route.MaxStarts] distinct starts was near that
// time.
func (n *Node) pickIncarnation(id *identity.Identity) {
	past := id.Earlier
	if id.Incarnation != 0 {
		past = route.AddStart(past, id.Incarnation)
	}
	next, reset := route.NextIncarnation(past, n.cfg.Now())
	if reset {
		n.log.Warn("the stored incarnation is more than a day ahead of the clock and is ignored: the clock was wrong when this node was last started, or is wrong now",
			"stored", id.Incarnation, "now", next)
	}
	id.Incarnation, id.Earlier = next, past
}

// newestLayout adopts, stores and returns the newer of the stored and the configured layout. It
// returns nil if there is neither.
func (n *Node) newestLayout() (*layout.Layout, error) {
	stored, err := identity.LoadLayout(n.nodeDir.FS(), n.cfg.Dir, identity.LayoutFile)
	if err != nil {
		return nil, err
	}
	if stored != nil && stored.IsReduced() { // stored by a node client before its upgrade
		stored = nil
	}
	if given := n.cfg.Layout; given != nil && given.IsReduced() {
		return nil, layout.ErrReduced
	}
	newest := stored
	switch given := n.cfg.Layout; {
	case given == nil, stored != nil && given.Epoch < stored.Epoch:
	case stored == nil:
		newest = given
	case given.Epoch > stored.Epoch:
		if err := given.Follows(stored); err != nil {
			return nil, err
		}
		newest = given
	case !identity.SameLayout(given, stored):
		return nil, &foci.Error{
			Kind: foci.Denied, Where: n.cfg.Dir, Msg: fmt.Sprintf("the directory holds a layout of epoch %d that differs from the given layout", stored.Epoch),
			Fix: "foci init was run twice: use the directory that belongs to the given layout, or start the node without a layout",
		}
	}
	if newest == nil {
		return nil, nil
	}
	if newest.Cluster != n.cfg.Cluster {
		return nil, &foci.Error{Kind: foci.Denied, Where: n.cfg.Dir, Msg: "the layout belongs to cluster " + newest.Cluster + ", not to " + n.cfg.Cluster, Fix: "choose another directory, or select that cluster with --cluster or in foci.toml"}
	}
	s, err := layout.NewSnapshot(newest)
	if err != nil {
		return nil, err
	}
	if newest != stored {
		err := identity.SaveLayout(n.nodeDir.FS(), n.cfg.Dir, identity.LayoutFile, newest)
		if vfs.IsFull(err) && stored != nil {
			n.log.Error("the disk is full: the configured layout cannot be saved, so the node keeps its stored layout", "epoch", newest.Epoch, "kept", stored.Epoch, "err", err)
			newest = stored
			s, err = layout.NewSnapshot(stored)
		}
		if err != nil {
			return nil, notWritable(filepath.Join(n.cfg.Dir, identity.LayoutFile), "the file cannot be written", err)
		}
	}
	n.useDataKeys(newest)
	n.layout.Adopt(s)
	return newest, nil
}

// decideID returns the node's ID, or the reason why the node must not start. The stored ID is zero at the first start,
// and the layout may be nil.
func (n *Node) decideID(stored foci.NodeID, l *layout.Layout) (foci.NodeID, error) {
	f := startup.Facts{
		Request: startup.Request{
			Kind: startup.Configured, Name: n.cfg.Name, Joins: len(n.cfg.Seeds) > 0,
			Terms: startup.Terms{Join: "--join", Key: "--key", Name: "--name"},
		},
		NodeDir: startup.NodeDir{Path: n.cfg.Dir, Node: stored},
	}
	var err error
	if f.NodeDir.ForeignNode, err = identity.LoadForeignNode(n.nodeDir.FS(), n.cfg.Dir); err != nil {
		return stored, err
	}
	if certificates := n.cfg.Auth.Certificates(); certificates != nil {
		f.Request.Certified = certificates.Name().Node
	}
	if l != nil {
		f.NodeDir.Layout = &startup.Layout{Epoch: l.Epoch}
		for _, member := range l.Nodes {
			f.NodeDir.Layout.Nodes = append(f.NodeDir.Layout.Nodes, startup.Node{ID: member.ID, Name: member.Name})
		}
	}
	p := startup.Decide(&f)
	if p.IsUnlisted {
		n.log.Warn("the layout does not list this name, so the node joins as a new member and stores nothing until you run foci node add",
			"name", n.cfg.Name, "epoch", l.Epoch)
	}
	if p.Action == startup.Refuse || !p.Node.IsZero() {
		return p.Node, p.Refusal
	}
	id, err := foci.NewUUID(rand.Reader)
	return foci.NodeID(id), err
}

// findBinds selects the listen addresses from the configuration, or else from the layout.
func (n *Node) findBinds(l *layout.Layout) error {
	n.binds = n.cfg.Addresses
	if len(n.binds) > 0 {
		return nil
	}
	if l == nil { // The node does not adopt a reduced layout, but the addresses in that layout are valid.
		var err error
		if l, err = identity.LoadLayout(n.nodeDir.FS(), n.cfg.Dir, identity.LayoutFile); err != nil {
			return err
		}
	}
	if l != nil {
		if i := slices.IndexFunc(l.Nodes, func(m layout.Node) bool { return m.ID == n.self }); i >= 0 {
			for _, a := range l.Nodes[i].Addrs {
				n.binds = append(n.binds, route.Bind{Addr: a})
			}
		}
	}
	if len(n.binds) == 0 {
		return foci.Errorf(foci.Invalid, "node: no address to listen on: give --addr host:port:family-table, like 10.0.0.17:1025:2-0")
	}
	return nil
}
