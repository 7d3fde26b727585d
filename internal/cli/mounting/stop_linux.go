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

// quorumPatience is how long the cluster may take to respond before it counts as unavailable.
const quorumPatience = 2 * time.Second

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
	m.diskCache.Close()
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
			m.cfg.Logger.Warn("still storing changes; if the cluster has no quorum, a second signal gives up and loses them; on full disks, giving up takes a third signal", "pid", os.Getpid())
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

// remove takes the mount out of the mount table and ends the connection. If programs still use the mount, their
// calls fail, including the calls that wait for the cluster.
func (m *Mount) remove(ctx context.Context) error {
	table, inUse, err := m.listed()
	if inUse = inUse && (table.elsewhere(table.at(m.cfg.Dir)) || removeMount(m.cfg.Dir, false) != nil); inUse {
		m.cfg.Logger.Warn("the mount is in use, and its open files will fail", "dir", m.cfg.Dir)
	}
	// Even without a mount point here, files can be open after a lazy unmount or in another mount namespace.
	var drainErr error
	if !m.hasEnded() {
		drainErr = m.drainKernel(ctx)
	}
	if inUse {
		table, inUse, err = m.listed()
	}
	if inUse && abortMount(table.at(m.cfg.Dir)) != nil {
		err = removeMount(m.cfg.Dir, true) // The remaining calls fail once the session has ended.
	}
	if m.guard != nil {
		err = errors.Join(err, m.guard.stop())
	}
	return errors.Join(drainErr, err)
}

// listed reports whether the mount is still at its mount point, and has not been detached, moved or covered.
func (m *Mount) listed() (mountTable, bool, error) {
	if m.device == "" || m.hasEnded() { // Another mount may already have the same device number.
		return nil, false, nil
	}
	table, err := readMountTable()
	return table, table.at(m.cfg.Dir).device == m.device, err
}

func (m *Mount) hasEnded() bool {
	select {
	case <-m.ended:
		return true
	default:
		return false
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

// removeMount unmounts dir. If the lazy argument is true, it succeeds even if the mount is in use.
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
