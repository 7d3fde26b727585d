package mounting

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/foci-store/foci"
)

// stopDelay is how long a mount process may take to notice that it was unmounted.
const stopDelay = 5 * time.Second

// Unmount stores the changes of the mount at dir, unmounts it, and waits until its process has ended the session. If
// the mount was removed but its process did not confirm the end, Unmount returns a note that says so.
func Unmount(ctx context.Context, dir string, o UnmountOptions) (note string, err error) {
	table, e, err := findMount("unmount", dir)
	if err != nil {
		return "", err
	}
	if o.Lazy {
		return "", removeMount(e.dir, true)
	}
	if o.Force {
		return unmountByForce(ctx, e, table.elsewhere(e))
	}
	u := unmounting{entry: e, process: watch(e, time.Time{})}
	if u.process != nil {
		defer u.process.conn.Close()
	}
	return u.finish(ctx, u.flushAndProbe(), table.elsewhere(e))
}

// findMount returns the mount table and its entry for Foci's mount at dir. op names the operation in an error.
func findMount(op, dir string) (mountTable, mountEntry, error) {
	table, err := readMountTable()
	if err != nil {
		return nil, mountEntry{}, err
	}
	resolved, err := table.resolve(dir)
	e := table.at(resolved)
	if err != nil || e.fsType != fsType {
		return nil, e, &foci.Error{Kind: foci.Invalid, Op: op, Where: dir, Msg: "Foci is not mounted here", Err: err, Fix: "list the mounts with findmnt -t " + fsType}
	}
	return table, e, nil
}

// unmounting is the state of one call to Unmount.
type unmounting struct {
	entry   mountEntry
	force   bool
	process *watcher // process is nil if the mount process cannot be reached.
}

// flushResult is the result of the steps that need a response from the mount.
type flushResult struct {
	err   error
	stale bool // stale reports that the mount process has died.
}

func (u *unmounting) flushAndProbe() flushResult {
	return flushResult{u.flush(), u.process == nil && isStale(u.entry.dir)}
}

// finish unmounts after the flush.
func (u *unmounting) finish(ctx context.Context, flushed flushResult, mountedElsewhere bool) (note string, err error) {
	if ctx.Err() != nil {
		return "", foci.Errorf(foci.Canceled, "%s is still mounted: %w", u.entry.dir, context.Cause(ctx))
	}
	if flushed.stale {
		return "removed a stale mount; its process had died, so changes after the last fsync may be lost", removeMount(u.entry.dir, true)
	}
	// Keep the mount point, so that the user can delete files to make room for the unstored changes.
	if !u.force && (errors.Is(flushed.err, syscall.ENOSPC) || errors.Is(flushed.err, syscall.EDQUOT)) {
		return "", &foci.Error{
			Kind: foci.ReadOnly, Op: "unmount", Where: u.entry.dir, Err: foci.Cause(flushed.err),
			Msg: "the file system stays mounted, because the cluster has no space for its changes",
			Fix: "delete files through this mount or add space, and then unmount again",
		}
	}
	note, err = u.remove(mountedElsewhere)
	return note, errors.Join(flushed.err, err)
}

// flush stores all changes while the mount still exists. An fsync covers all earlier operations of a
// mount. The mount point cannot be opened if the mount is private to another user, or if the mounted subdirectory
// has been removed. flush then does nothing, and the mount process stores the changes when it stops.
func (u *unmounting) flush() error {
	if u.entry.readOnly {
		return nil
	}
	root, err := os.Open(u.entry.dir)
	subdirRemoved := errors.Is(err, syscall.ESTALE) && strings.Contains(u.entry.source, "/")
	if subdirRemoved || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err == nil {
		err = errors.Join(root.Sync(), root.Close())
	}
	if err != nil {
		return &foci.Error{Kind: foci.OutcomeUnknown, Op: "unmount", Where: u.entry.dir, Msg: "some changes were not stored", Err: err, Fix: "see the log of the mount"}
	}
	return nil
}

// remove unmounts, and waits for the mount process unless the file system stays in use.
func (u *unmounting) remove(mountedElsewhere bool) (note string, err error) {
	dir := u.entry.dir
	switch err := removeMount(dir, false); {
	case err == errBusy && u.force && u.entry.readOnly && abortMount(u.entry) == nil:
		return "", nil // A read-only mount has no changes to lose, and the cluster may be unavailable.
	case err == errBusy && u.force:
		return "the mount process keeps running until the last open file is closed", removeMount(dir, true)
	case err == errBusy:
		return "", &foci.Error{
			Kind: foci.Busy, Op: "unmount", Where: dir, Msg: "programs still use the mount, so it stays mounted",
			Fix: "find them with fuser -vm " + dir + ", or run foci umount --force, which makes their open files fail",
		}
	case err != nil:
		return "", err
	case mountedElsewhere:
		return "the mount process keeps running, because the file system has another mount point", nil
	case u.process == nil:
		return "the mount process cannot be reached from here, and ends its session in the background", nil
	case !u.process.stopsWithin(stopDelay):
		// A new mount namespace, such as a container's, gets its own copy of every mount.
		return fmt.Sprintf("the mount process keeps running, because another mount namespace has a copy of the mount; stop it with kill %d", u.process.pid), nil
	}
	return "", u.process.result()
}
