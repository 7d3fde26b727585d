package mounting

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
)

const (
	fuseDevice = "/dev/fuse"
	fuseConfig = "/etc/fuse.conf"
)

// CheckMountPoint checks that this process can mount at cfg.Dir, and returns the directory's absolute
// path without symbolic links.
func CheckMountPoint(cfg *Config) (string, error) {
	table, err := readMountTable()
	if err != nil {
		return "", err
	}
	dir, err := table.resolve(cfg.Dir)
	if err != nil {
		return "", directoryError(cfg.Dir, err)
	}
	if err := checkDirectory(dir, table.at(dir)); err != nil {
		return "", err
	}
	if err := checkDevice(); err != nil || canMountDirectly() {
		return dir, err
	}
	return dir, checkUnprivileged(dir, cfg)
}

// IsMounted reports whether a running process has mounted the source at dir.
func IsMounted(source, dir string) bool {
	table, _ := readMountTable() // Without the table, the attempt to mount reports the error.
	dir, err := table.resolve(dir)
	e := table.at(dir)
	return err == nil && e.fsType == fsType && e.source == source && !isStale(dir)
}

// isStale reports whether the process behind a FUSE mount is gone. It uses statfs, because the kernel
// may answer stat from its cache.
func isStale(dir string) bool { return isDisconnected(unix.Statfs(dir, new(unix.Statfs_t))) }

func isDisconnected(err error) bool {
	return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
}

func refusal(kind foci.Kind, dir, msg, fix string) error {
	return &foci.Error{Kind: kind, Op: "mount", Where: dir, Msg: msg, Fix: fix}
}

func checkDirectory(dir string, mounted mountEntry) error {
	switch {
	case mounted.fsType == fsType && isStale(dir):
		return refusal(foci.Invalid, dir, "the mount point is stale, because the process of an earlier mount has died", "run foci umount "+dir+", then mount again")
	case mounted.fsType == fsType:
		return refusal(foci.Busy, dir, mounted.source+" is already mounted here", "run foci umount "+dir+" first, or choose another directory")
	}
	info, err := os.Stat(dir)
	if err != nil {
		return directoryError(dir, err)
	}
	if !info.IsDir() {
		return refusal(foci.Invalid, dir, "the mount point is not a directory", "choose a directory")
	}
	return nil
}

func directoryError(dir string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return refusal(foci.Invalid, dir, "the mount point does not exist", "create it with mkdir -p "+dir)
	case isDisconnected(err):
		return refusal(foci.Invalid, dir, "the path leads to a stale mount, whose process has died", "find that mount with findmnt and remove it with umount -l")
	}
	return refusal(foci.Invalid, dir, "the mount point cannot be used: "+err.Error(), "choose a directory that you can access")
}

func checkDevice() error {
	f, err := os.OpenFile(fuseDevice, os.O_RDWR, 0)
	switch {
	case err == nil:
		return f.Close()
	case errors.Is(err, fs.ErrPermission):
		return refusal(foci.Denied, fuseDevice, "this process may not open the FUSE device",
			"mount as root, or allow all users with chmod 666 /dev/fuse; start a container with --device /dev/fuse")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENODEV), errors.Is(err, unix.ENXIO):
		return refusal(foci.Invalid, fuseDevice, "the FUSE device is missing",
			"load the kernel module with modprobe fuse; start a container with --device /dev/fuse --cap-add SYS_ADMIN")
	}
	return err
}

// canMountDirectly reports whether this process may call mount(2). Other processes need fusermount3.
func canMountDirectly() bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[0].Effective&(1<<unix.CAP_SYS_ADMIN) != 0
}

// findFusermount returns the path of the setuid program that mounts and unmounts for ordinary users.
// It searches the same places as go-fuse.
func findFusermount() (path string, err error) {
	for _, name := range []string{"fusermount3", "/bin/fusermount3", "fusermount", "/bin/fusermount"} {
		if path, err = exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", &foci.Error{Kind: foci.Denied, Msg: "this user needs the program fusermount3, which is not installed", Fix: "install the package fuse3, or run the command as root"}
}

// checkUnprivileged checks the conditions that fusermount3 sets.
func checkUnprivileged(dir string, cfg *Config) error {
	if _, err := findFusermount(); err != nil {
		return err
	}
	switch {
	case os.Geteuid() == 0:
		return nil
	case cfg.AllowOther && !usersMayAllowOther():
		return refusal(foci.Denied, dir, "only root may use --allow-other on this machine", "add the line user_allow_other to "+fuseConfig+", or mount as root")
	case slices.Contains(cfg.Kernel, "suid"), slices.Contains(cfg.Kernel, "dev"):
		return refusal(foci.Denied, dir, "only root may use the options suid and dev", "leave them out, or mount as root")
	case unix.Access(dir, unix.W_OK) != nil:
		return refusal(foci.Denied, dir, "this user may not write to the mount point", "choose a directory that you own, or mount as root")
	}
	return nil
}

// usersMayAllowOther reports whether fusermount3 might accept allow_other from an ordinary user.
func usersMayAllowOther() bool {
	text, err := os.ReadFile(fuseConfig)
	for line := range strings.Lines(string(text)) {
		if setting, _, _ := strings.Cut(line, "#"); strings.TrimSpace(setting) == "user_allow_other" {
			return true
		}
	}
	return errors.Is(err, fs.ErrPermission) // fusermount3 runs as root and can read the file.
}
