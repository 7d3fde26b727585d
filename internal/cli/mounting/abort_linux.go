package mounting

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// connectionsDir is the usual mount point of fusectl, which has a directory for each FUSE connection.
const connectionsDir = "/sys/fs/fuse/connections"

// openAbortFile opens the file that aborts the connection of a mount. The open file stays bound to that
// connection, even if the kernel gives the device number to another mount.
func openAbortFile(device string) (*os.File, error) {
	name := strings.TrimPrefix(device, "0:") + "/abort"
	f, err := os.OpenFile(connectionsDir+"/"+name, os.O_WRONLY, 0)
	if err == nil {
		return f, nil
	}
	f, privateErr := openInPrivateFusectl(name)
	if privateErr != nil {
		return nil, fmt.Errorf("%w (as root, run mount -t fusectl none %s)", err, connectionsDir)
	}
	return f, nil
}

// openInPrivateFusectl opens a file of fusectl without a mount point, because containers and systems without
// systemd have none. It needs the right to mount.
func openInPrivateFusectl(name string) (*os.File, error) {
	config, err := unix.Fsopen("fusectl", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return nil, err
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(root)
	fd, err := unix.Openat(root, name, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// abortConnection makes all waiting and future calls on a mount fail, and closes the abort file.
func abortConnection(abortFile *os.File) error {
	_, err := abortFile.WriteString("1")
	return errors.Join(err, abortFile.Close())
}

// abortMount aborts the connection of a mount and removes its mount point. It needs no response from the mount.
func abortMount(e mountEntry) error {
	if unix.Unmount(e.dir, unix.MNT_FORCE|unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) == nil {
		return nil
	}
	f, err := openAbortFile(e.device) // Only root may use MNT_FORCE, but this file belongs to the user who mounted.
	if err == nil {
		err = abortConnection(f)
	}
	if err != nil {
		return fmt.Errorf("cannot abort the connection of %s: %w", e.dir, err)
	}
	return removeMount(e.dir, true)
}
