package fssim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// item is an inode, or a name in a directory.
type item struct {
	ino  ino
	name string
}

var modelErrnos = map[error]error{
	mount.EAGAIN: fsmodel.EAGAIN, mount.EEXIST: fsmodel.EEXIST, mount.EINVAL: fsmodel.EINVAL, mount.EISDIR: fsmodel.EISDIR,
	mount.ENAMETOOLONG: fsmodel.ENAMETOOLONG, mount.ENODATA: fsmodel.ENODATA, mount.ENOENT: fsmodel.ENOENT,
	mount.ENOTDIR: fsmodel.ENOTDIR, mount.ENOTEMPTY: fsmodel.ENOTEMPTY, mount.ENXIO: fsmodel.ENXIO,
	mount.EOPNOTSUPP: fsmodel.EOPNOTSUPP, mount.EPERM: fsmodel.EPERM, mount.ESTALE: fsmodel.ESTALE,
}

// errDiffers means that a call succeeds in the model, but returns a different value there.
var errDiffers = errors.New("another value")

// same returns errDiffers unless its argument is true.
func same(equal bool) error {
	if equal {
		return nil
	}
	return errDiffers
}

// zombie reports whether the host still uses a session that has ended, because its clock stood still. The results of
// such a host are not checked, but its changes must never reach the store. zombie also returns true if host.reordered
// is set, because the results of such a host cannot be checked either.
func (c *call) zombie() bool {
	c.session, _ = c.host.machine.Position()
	return c.host.reordered || c.host.unnoticed > 0 && c.history.session(c.session).ended
}

// changed checks and returns the result of a call that modifies the file system. If the call succeeded, changed applies
// the call to the model. The items are the inodes and names on which the call operates.
func (c *call) changed(err error, apply func(*fsmodel.FS) error, items ...item) error {
	if err == mount.ErrWait {
		return err
	}
	try := func(fs *fsmodel.FS) error { return apply(fs.Clone()) }
	if session, _ := c.host.machine.Position(); c.host.ReadOnly && (session == 0 || !c.onlyLocks) {
		if err == mount.EROFS {
			return err
		}
		return c.saw(err, try, items...)
	}
	if err != nil {
		return c.sawSince(c.first, err, try, items)
	}
	c.checkUsable()
	defer c.noteLocks()
	if _, ok := c.host.written[items[0].ino]; !ok && !c.onlyLocks {
		c.host.written[items[0].ino] = c.host.losses
	}
	session, slot := c.host.machine.Position()
	ch := &change{call: c, session: session, slot: slot, apply: apply}
	if c.zombie() {
		if c.journaled {
			c.counts.ZombieChanges++
			ch.lost, ch.state = true, c.history.last()
			c.history.changes = append(c.history.changes, ch)
		}
		return nil
	}
	before := c.history.current()
	after := before.Clone()
	modelErr := apply(after)
	touched := after.Changed(before)
	switch {
	case len(touched) == 0 && c.explains(c.first, nil, func(fs *fsmodel.FS) error { return withoutChange(fs, apply) }):
	case modelErr != nil:
		c.fail("%v succeeded, but the model gives: %v", c, modelErr)
	case c.history.session(session).ended:
		c.fail("%v changed the file system after the end of session %d", c, session)
	default:
		c.trace("%v takes effect in slot %d of session %d", c, slot, session)
		c.counts.Changes++
		c.checkTrusted(before, after)
		c.history.add(ch, after)
		for _, i := range touched {
			c.host.floors[item{ino: ino(i)}] = ch.state
		}
		for _, it := range items {
			if it.name != "" {
				c.host.floors[it] = ch.state
			}
		}
	}
	return nil
}

// withoutChange returns nil if an operation succeeds in a state and leaves it as it is.
func withoutChange(fs *fsmodel.FS, apply func(*fsmodel.FS) error) error {
	after := fs.Clone()
	if err := apply(after); err != nil {
		return err
	}
	return same(after.Changed(fs) == nil)
}

// saw checks and returns the result of a read-only call. The result callback repeats the call on one state of the
// model, and returns errDiffers if the model gives a different value. The first item is the inode or name that the call
// reads.
func (c *call) saw(err error, result func(*fsmodel.FS) error, items ...item) error {
	if err == mount.ErrWait {
		return err
	}
	return c.sawSince(c.window(items[0]), err, result, items)
}

// staleness returns how old the call's result may be. A bound on staleness includes the time in the kernel's cache.
func (c *call) staleness() time.Duration {
	switch h := c.host; {
	case h.MaxStale > 0 && !c.strict:
		return max(h.MaxStale-c.cachedFor, 0) + h.unnoticed
	case !c.fresh:
		return h.AttrTimeout + h.unnoticed
	}
	return 0
}

// window returns the index of the oldest state in which the call may see an item.
func (c *call) window(it item) int {
	since := c.begun - c.staleness()
	switch {
	case c.host.ReadOnly:
		return c.history.committedAt(since)
	case c.fresh:
		return c.first
	}
	return max(c.history.stateAt(since), min(c.host.floors[it], c.first))
}

func (c *call) sawSince(first int, err error, result func(*fsmodel.FS) error, items []item) error {
	if c.zombie() || c.excused(err, items) {
		return err
	}
	want, known := modelErrnos[err]
	if err != nil && !known || !c.explains(first, want, result) {
		var results []string
		for _, s := range c.history.states[first:] {
			results = append(results, fmt.Sprint(result(s.fs)))
		}
		c.fail("%v returned error %v, but the states of the model since %v give %q", c, err, c.history.states[first].at, slices.Compact(results))
	}
	return err
}

// explains reports whether the result callback returns the wanted error for some state of the model. The argument named
// first is the index of the oldest state to try.
func (c *call) explains(first int, want error, result func(*fsmodel.FS) error) bool {
	for _, s := range slices.Backward(c.history.states[first:]) {
		if result(s.fs) == want || slices.ContainsFunc(s.stored, func(fs *fsmodel.FS) bool { return result(fs) == want }) {
			return true
		}
	}
	return false
}

// excused reports whether an error has a legitimate cause that the model does not represent, such as a full store or a
// lost session.
func (c *call) excused(err error, items []item) bool {
	switch err {
	case mount.ENOSPC, mount.EDQUOT:
		return c.host.short
	case mount.EIO:
		return c.lostSession()
	case mount.ESTALE, mount.ENOENT:
		return slices.ContainsFunc(items, func(it item) bool { return c.mayBeGone(it.ino) })
	case mount.EPERM:
		// The inode number alone shows that a link's target is a directory, so the mount refuses the link even if the
		// directory was lost.
		return items[1].ino.IsDir()
	}
	return false
}

// lostSession reports whether the call uses a handle that was open when its host lost a session.
func (c *call) lostSession() bool {
	return c.handle != nil && c.handle.losses < c.host.losses
}

// mayBeGone reports whether an inode may have been deleted for good.
func (c *call) mayBeGone(i ino) bool {
	n := c.history.current().Inode(fsmodel.Ino(i))
	switch {
	case n == nil:
		return true
	case n.Nlink > 0:
		return false
	case n.IsDir():
		return true
	}
	for _, h := range c.host.handles {
		if h.ino == i && h.keeper != 0 && !c.history.session(h.keeper).ended {
			return false
		}
	}
	return c.graceOver(c.history.unlinkedFor(i))
}

// graceOver reports whether data that has been unreachable for the given time may be deleted.
func (s *sim) graceOver(ago time.Duration) bool {
	return s.graceWaived || ago >= s.super.Grace-2*s.maxSkew-time.Millisecond
}

// sawAttr checks the attributes that a call has returned.
func (c *call) sawAttr(err error, i ino, got mount.Attr) error {
	c.cachedFor = got.Valid
	if err == nil && c.tracing() {
		c.trace("%v sees %+v, the model has %+v", c, modelAttr(got), c.history.current().Inode(fsmodel.Ino(i)))
	}
	return c.saw(err, func(fs *fsmodel.FS) error { return compareAttr(fs, i, got, err != nil) }, item{ino: i})
}

// compareAttr compares attributes with an inode of the model. If the failed argument is true, the call returned no
// attributes.
func compareAttr(fs *fsmodel.FS, i ino, got mount.Attr, failed bool) error {
	n := fs.Inode(fsmodel.Ino(i))
	if n == nil {
		return fsmodel.ESTALE
	}
	return same(failed || got.Ino == i && modelAttr(got) == n.Attr)
}

func modelAttr(a mount.Attr) fsmodel.Attr {
	m := fsmodel.Attr{
		Mode: a.Mode, Nlink: a.Nlink, UID: a.UID, GID: a.GID, Rdev: a.Rdev, Size: a.Size,
		Atime: modelTime(a.Atime), Mtime: modelTime(a.Mtime), Ctime: modelTime(a.Ctime), Parent: fsmodel.Ino(a.Parent),
	}
	if m.IsDir() {
		m.Size = 0 // POSIX does not define the size of a directory.
	}
	return m
}

func modelTime(t fsformat.Timestamp) fsmodel.Time { return fsmodel.Time(t.Sec*1e9 + int64(t.Nsec)) }
