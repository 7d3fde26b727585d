package mounting

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/foci-store/foci"
)

const (
	// forcePatience is how long foci umount --force waits for a response before the connection is aborted.
	forcePatience = 5 * time.Second
	// forceSignal precedes SIGTERM, and asks the mount process to unblock its callers even if that loses changes made
	// through mmap.
	forceSignal = syscall.SIGUSR1
)

// unmountByForce ends a mount that may be in use or may not respond.
func unmountByForce(ctx context.Context, e mountEntry, mountedElsewhere bool) (note string, err error) {
	u := unmounting{entry: e, force: true, process: watch(e, time.Now().Add(forcePatience))}
	if u.process != nil {
		defer u.process.conn.Close()
		if u.process.silent {
			return u.abort()
		}
		if u.process.pid != 0 {
			return u.stopProcess()
		}
	}
	flushed := make(chan flushResult, 1)
	go func() { flushed <- u.flushAndProbe() }()
	select {
	case r := <-flushed:
		return u.finish(ctx, r, mountedElsewhere)
	case <-time.After(forcePatience):
		return u.abort()
	}
}

// stopProcess makes the mount process unmount, and waits for it.
func (u *unmounting) stopProcess() (note string, err error) {
	for _, s := range []syscall.Signal{forceSignal, syscall.SIGTERM} {
		if err := syscall.Kill(u.process.pid, s); err != nil {
			return "", fmt.Errorf("cannot stop the mount process %d: %w", u.process.pid, err)
		}
	}
	if !u.process.stopsWithin(forcePatience) {
		return u.abort()
	}
	return "", u.process.result()
}

// abort removes a mount that does not respond.
func (u *unmounting) abort() (note string, err error) {
	table, err := readMountTable()
	if err != nil {
		return "", err
	}
	if table.at(u.entry.dir) != u.entry { // The directory may now show another file system.
		return "", foci.Errorf(foci.OutcomeUnknown, "the mount at %s did not respond, and another process has removed or covered it (see the log of the mount)", u.entry.dir)
	}
	err = abortMount(u.entry)
	if u.process != nil && u.process.pid != 0 {
		// A stopped process can still store its changes, and must free its status address for the next mount.
		_ = syscall.Kill(u.process.pid, syscall.SIGCONT) // The process may have exited.
	}
	return "the mount did not respond, so its connection was aborted; changes after the last fsync may be lost", err
}
