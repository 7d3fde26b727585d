package mounting

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const (
	// quorumPatience is how long the cluster may take to respond before it counts as unavailable.
	quorumPatience = 2 * time.Second
	// The kernel has written its dirty pages when no write has arrived for drainQuiet. A program that
	// keeps writing delays the end by at most drainLimit.
	drainQuiet = 200 * time.Millisecond
	drainLimit = 2 * time.Second
)

// Run serves until the file system is unmounted, ctx ends or a signal arrives. It then removes the
// mount, stores all changes and ends the session. An error means that changes may be lost, or that the
// mount could not be removed.
//
// Storing the changes waits for a quorum. A second signal ends the wait only if the cluster does not
// respond, and a third signal ends it in any case.
func (m *Mount) Run(ctx context.Context, signals <-chan os.Signal) error {
	log, received := m.cfg.Logger, 0
	select {
	case <-m.ended:
		log.Info("the file system was unmounted", "dir", m.cfg.Dir)
	case <-ctx.Done():
	case s := <-signals:
		received++
		log.Info("unmounting after a signal", "dir", m.cfg.Dir, "signal", s.String())
	}
	m.status.announceStop()
	patience, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	go func() {
		m.awaitGivingUp(patience, signals, received)
		giveUp()
	}()
	err := m.remove(patience)
	if m.volume != nil {
		err = errors.Join(m.flush(patience), err)
	}
	if m.metrics != nil {
		_ = m.metrics.Close() // A scrape that is cut off loses no data.
	}
	if err == nil {
		log.Info("the mount has ended", "dir", m.cfg.Dir)
	}
	m.status.finish(err)
	return err
}

// awaitGivingUp returns when the user no longer wants to wait for the cluster, or when ctx ends. Some
// programs send one signal twice, so the second signal must not stop a flush that can succeed.
func (m *Mount) awaitGivingUp(ctx context.Context, signals <-chan os.Signal, received int) {
	slow := time.After(quorumPatience)
	var probe <-chan time.Time
	for received < 3 {
		select {
		case <-ctx.Done():
			return
		case <-slow:
			m.cfg.Logger.Warn("still storing changes; if the cluster has no quorum, a second signal gives up and loses them", "pid", os.Getpid())
		case <-signals:
			if received++; received == 2 {
				probe = time.After(0)
			}
		case <-probe:
			if !m.hasQuorum(ctx) {
				return
			}
			probe = time.After(quorumPatience / 4)
		}
	}
}

func (m *Mount) hasQuorum(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, quorumPatience)
	defer cancel()
	_, err := volume.Superblock(ctx, m.client, m.cfg.Bucket)
	return err == nil
}

// remove takes the mount out of the mount table. If programs still use it, their calls fail once the
// session has ended.
func (m *Mount) remove(ctx context.Context) error {
	select {
	case <-m.ended:
		return nil // Another mount may already have the same device number.
	default:
	}
	dir := m.cfg.Dir
	table, err := readMountTable()
	if err != nil || m.device == "" || table.at(dir).device != m.device {
		return err // The mount has been detached, moved or covered.
	}
	if !table.elsewhere(table.at(dir)) && removeMount(dir, false) == nil {
		return nil
	}
	m.cfg.Logger.Warn("the mount is in use, and its open files will fail", "dir", dir)
	if !m.cfg.ReadOnly {
		m.drainKernel(ctx)
	}
	return removeMount(dir, true)
}

// drainKernel makes the kernel hand over the pages that programs have changed through mmap. The call to
// syncfs runs in another process, because this process must not wait for its own mount.
func (m *Mount) drainKernel(ctx context.Context) {
	done := make(chan error, 1)
	go func() { done <- exec.Command("sync", "-f", m.cfg.Dir).Run() }()
	select {
	case <-ctx.Done():
		return
	case err := <-done:
		if err != nil {
			m.cfg.Logger.Warn("sync -f failed, so changes through mmap that were not followed by msync may be lost", "err", err)
		}
	}
	// For FUSE, syncfs starts the writes but does not always wait for them.
	for start := time.Now(); time.Since(start) < drainLimit; {
		before := m.writes.Load()
		if time.Sleep(drainQuiet); m.writes.Load() == before {
			return
		}
	}
}

// flush stores all changes and ends the session. If ctx ends first, the error says what is lost.
func (m *Mount) flush(ctx context.Context) error {
	closing, abandon := context.WithCancel(context.Background())
	defer abandon()
	var dirty int64
	defer context.AfterFunc(ctx, func() {
		dirty = m.volume.Stats().Mount.DirtyBytes
		abandon()
	})()
	err := m.volume.Close(closing)
	if err == nil || closing.Err() == nil {
		return err
	}
	return &foci.Error{
		Kind: foci.OutcomeUnknown, Op: "unmount", Where: m.cfg.Dir, Err: foci.Cause(err),
		Msg: fmt.Sprintf("gave up waiting for the cluster; the changes since it stopped responding may be lost, with up to %d bytes of file data", dirty),
		Fix: "everything up to the last fsync is safe, and the next mount recovers the session",
	}
}

// errBusy means that programs still use a mount.
var errBusy = errors.New("the mount is in use")

// removeMount unmounts dir. With lazy, it succeeds even if the mount is in use.
func removeMount(dir string, lazy bool) error {
	flags, option := unix.UMOUNT_NOFOLLOW, "-u"
	if lazy {
		flags, option = flags|unix.MNT_DETACH, "-uz"
	}
	switch err := unix.Unmount(dir, flags); {
	case err == nil:
		return nil
	case err == unix.EBUSY:
		return errBusy
	case err != unix.EPERM:
		return &foci.Error{Kind: foci.Invalid, Op: "unmount", Where: dir, Msg: "the kernel refused", Err: err}
	}
	program, err := findFusermount()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, option, dir)
	cmd.Env = []string{"LC_ALL=C"}
	switch out, err := cmd.CombinedOutput(); {
	case err == nil:
		return nil
	case strings.Contains(string(out), "busy"):
		return errBusy
	default:
		return &foci.Error{Kind: foci.Denied, Op: "unmount", Where: dir, Msg: strings.TrimSpace(string(out)), Err: err, Fix: "run the command as root, or as the user who mounted"}
	}
}
