package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// hardDisk is an ext4 file system on a loop device, whose file is a [slowImage].
type hardDisk struct {
	dir      string // dir is the mount point.
	slowdown int
	server   *exec.Cmd // server is the process of the model.
	loop     string    // loop is the path of the loop device.
	mounted  bool
}

func (h *hardDisk) image() string { return h.dir + ".img" }
func (h *hardDisk) model() string { return h.dir + ".model" }

// canModelDisks returns an error if this process cannot create modelled disks.
func canModelDisks() error {
	_, errFuse := os.Stat("/dev/fuse")
	_, errLoop := os.Stat("/dev/loop-control")
	_, errMkfs := exec.LookPath("mkfs.ext4")
	_, errLosetup := exec.LookPath("losetup")
	err := errors.Join(errFuse, errLoop, errMkfs, errLosetup)
	if os.Geteuid() != 0 {
		err = errors.New("the user is not root")
	}
	if err != nil {
		return fmt.Errorf("modelled disks need root, FUSE, loop devices, losetup and mkfs.ext4: %w", err)
	}
	return nil
}

// newHardDisk mounts an empty disk of the given size at dir. The caller must release the disk.
func newHardDisk(dir string, size int64, slowdown int) (*hardDisk, error) {
	h := &hardDisk{dir: dir, slowdown: slowdown}
	if err := h.create(size); err != nil {
		return nil, errors.Join(err, h.release())
	}
	return h, nil
}

func (h *hardDisk) create(size int64) error {
	self, err := os.Executable()
	err = errors.Join(err, os.Mkdir(h.dir, 0o700), os.Mkdir(h.model(), 0o700), os.WriteFile(h.image(), nil, 0o600))
	if err = errors.Join(err, os.Truncate(h.image(), size)); err != nil {
		return err
	}
	if err := h.format(); err != nil {
		return err
	}
	server := exec.Command(self)
	server.Env, server.Stderr = append(os.Environ(), fmt.Sprintf("%s=%d %s", modelVariable, h.slowdown, h.dir)), os.Stderr
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // The model must survive Ctrl-C, so that ext4 can be unmounted.
	if err := server.Start(); err != nil {
		return err
	}
	h.server = server
	if err := eventually(func() error { _, err := h.work(); return err }); err != nil {
		return err
	}
	if h.loop, err = runTool("losetup", "--find", "--show", filepath.Join(h.model(), "disk")); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join("/sys/block", filepath.Base(h.loop), "queue/rotational"), []byte("1"), 0); err != nil {
		return err
	}
	return h.mount()
}

// format writes an empty file system to the image, bypassing the model.
func (h *hardDisk) format() error {
	_, err := runTool("mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=0,lazy_journal_init=0", h.image())
	return err
}

// mount mounts the file system with empty caches.
func (h *hardDisk) mount() error {
	device, err := os.Open(h.loop)
	if err != nil {
		return err
	}
	defer device.Close()
	if err := unix.IoctlSetInt(int(device.Fd()), unix.BLKFLSBUF, 0); err != nil {
		return fmt.Errorf("empty the cache of %s: %w", h.loop, err)
	}
	if err := unix.Mount(h.loop, h.dir, "ext4", unix.MS_NOATIME, ""); err != nil {
		return fmt.Errorf("mount %s: %w", h.dir, err)
	}
	h.mounted = true
	return nil
}

func (h *hardDisk) unmount() error {
	if h.mounted {
		if err := unmountWhenUnused(h.dir); err != nil {
			return err
		}
	}
	h.mounted = false
	return nil
}

// unmountWhenUnused retries, because the kernel closes the files of a loop device or a dead process in the background.
func unmountWhenUnused(dir string) error {
	var err error
	_ = eventually(func() error { // err keeps the last result.
		if err = unix.Unmount(dir, 0); errors.Is(err, unix.EBUSY) {
			return err
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return nil
}

// remount empties the kernel's caches of the disk. If blank is set, remount also erases the disk.
func (h *hardDisk) remount(blank bool) error {
	err := h.unmount()
	if err == nil && blank {
		err = h.format()
	}
	if err != nil {
		return err
	}
	return h.mount()
}

// sync writes the file system's dirty pages to the disk.
func (h *hardDisk) sync() error {
	dir, err := os.Open(h.dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close())
}

// work returns the disk's work since its creation.
func (h *hardDisk) work() (w diskWork, err error) {
	text, err := os.ReadFile(filepath.Join(h.model(), "work"))
	if err == nil {
		err = json.Unmarshal(text, &w)
	}
	return w, err
}

// slowDown makes the disk wait factor times as long as at its creation.
func (h *hardDisk) slowDown(factor int) error {
	f, err := os.OpenFile(filepath.Join(h.model(), "slowdown"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, factor*h.slowdown)
	return errors.Join(err, f.Close())
}

// release removes the mounts, the loop device and the model's process.
func (h *hardDisk) release() error {
	err := h.unmount()
	if h.loop != "" {
		_, errDetach := runTool("losetup", "--detach", h.loop)
		err = errors.Join(err, errDetach)
	}
	if h.server != nil {
		if unmountWhenUnused(h.model()) != nil { // A copy of the mount in another mount namespace can keep the loop device open.
			err = errors.Join(err, unix.Unmount(h.model(), unix.MNT_DETACH))
		}
		_ = h.server.Process.Kill() // The process may have exited already.
		_ = h.server.Wait()
	}
	return err
}

// runTool runs a program once, and returns its standard output.
func runTool(name string, args ...string) (string, error) {
	var complaint strings.Builder
	c := exec.Command(name, args...)
	c.Stderr = &complaint
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w: %s", c, err, &complaint)
	}
	return strings.TrimSpace(string(out)), nil
}
