package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Mounted is a FUSE server that runs in the foreground, such as foci mount.
type Mounted struct {
	*Server
	Dir string // the mount point
}

// Mount starts cmd, which must mount a file system at dir, and returns when the mount serves.
// The directory must exist, and its path must not contain white space.
func Mount(cmd *exec.Cmd, dir string, timeout time.Duration) (*Mounted, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	m := &Mounted{Server: &Server{cmd: cmd, ended: make(chan struct{})}, Dir: dir}
	go func() {
		defer close(m.ended)
		_ = cmd.Wait() // the exit status is available in ProcessState
	}()
	late := time.AfterFunc(timeout, m.Server.Kill)
	defer late.Stop()
	for !m.listed() {
		select {
		case <-m.ended:
			m.Kill()
			return nil, fmt.Errorf("%v ended, or did not mount within %v: %v", cmd, timeout, cmd.ProcessState)
		case <-time.After(5 * time.Millisecond):
		}
	}
	if _, err := os.Stat(dir); err != nil { // blocks until the server responds
		m.Kill()
		return nil, fmt.Errorf("%v does not serve: %w", cmd, err)
	}
	return m, nil
}

// listed reports whether the kernel's mount table contains the mount point.
func (m *Mounted) listed() bool {
	table, err := os.ReadFile("/proc/self/mounts")
	return err == nil && strings.Contains(string(table), " "+m.Dir+" fuse")
}

// Signal sends a signal to the server.
func (m *Mounted) Signal(sig syscall.Signal) error { return m.cmd.Process.Signal(sig) }

// Kill ends the server with SIGKILL and removes its stale mount.
func (m *Mounted) Kill() {
	m.Server.Kill()
	if m.listed() {
		_ = syscall.Unmount(m.Dir, syscall.MNT_DETACH) // a failure shows when the directory is used again
	}
}

// Stop sends SIGTERM. It returns an error unless the server unmounts and exits successfully
// within the given time.
func (m *Mounted) Stop(timeout time.Duration) error {
	defer m.Kill()
	if err := m.Server.Stop(timeout); err != nil {
		return err
	}
	if m.listed() {
		return fmt.Errorf("%v exited and left %s mounted", m.cmd, m.Dir)
	}
	return nil
}

// Unmount unmounts the file system as umount(8) does. It returns an error unless the server then
// exits successfully within the given time.
func (m *Mounted) Unmount(timeout time.Duration) error {
	defer m.Kill()
	// The mount can be busy for a moment, because a child process that another goroutine starts
	// holds copies of this process's file descriptors until it calls exec.
	err := syscall.Unmount(m.Dir, 0)
	if errors.Is(err, syscall.EBUSY) {
		err = syscall.Unmount(m.Dir, syscall.MNT_DETACH)
	}
	if err != nil {
		return fmt.Errorf("unmounting %s: %w", m.Dir, err)
	}
	select {
	case <-m.ended:
	case <-time.After(timeout):
		return fmt.Errorf("%v did not end within %v of the unmount", m.cmd, timeout)
	}
	if !m.cmd.ProcessState.Success() {
		return fmt.Errorf("%v: %v", m.cmd, m.cmd.ProcessState)
	}
	return nil
}
