//go:build linux

package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/csi/internal/mounter"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/mounting"
)

// sandboxName is the program name of the test process inside its namespaces.
const sandboxName = "sandboxed-test"

// cannotMount is the reason to skip the tests that mount, or is empty.
var cannotMount string

// TestMain lets the test binary stand in for the programs, which saves linking them. It runs the tests in new mount and PID
// namespaces, so that neither a mount nor a process can outlast them.
func TestMain(m *testing.M) {
	switch filepath.Base(os.Args[0]) {
	case "foci-csi":
		main()
	case "foci", mounting.GuardName:
		os.Exit(cli.Main(os.Args[1:]))
	case "writer":
		exitOn(writeRecords(os.Args[1]))
	case sandboxName:
		exitOn(prepareSandbox())
		os.Exit(m.Run())
	default:
		cannotMount = "the test needs root and /dev/fuse: " + runInSandbox().Error()
		os.Exit(m.Run())
	}
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runInSandbox returns only if the sandbox cannot be started.
func runInSandbox() error {
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_ = device.Close()     // The device was only opened.
	runtime.LockOSThread() // The kernel sends Pdeathsig when this thread ends.
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: append([]string{sandboxName}, os.Args[1:]...), Stdout: os.Stdout, Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS, Pdeathsig: unix.SIGKILL},
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	exitOn(cmd.Wait())
	os.Exit(0)
	return nil
}

// prepareSandbox drops this namespace's copies of other tests' mounts, which would keep their processes running.
func prepareSandbox() error {
	table, err := mounter.ReadTable()
	for _, m := range table {
		if m.FSType == mounter.FSType {
			_ = mounter.Detach(m.Mountpoint) // The mount may have ended.
		}
	}
	return errors.Join(err, unix.Mount("proc", "/proc", "proc", 0, ""))
}

// recordOf returns the content of the writer's n-th write.
func recordOf(n int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%07d\n", n), 512) }

// writeRecords appends records to one open file until standard input ends. It prints the number of records after each fsync.
// The last record is not synced.
func writeRecords(path string) error {
	var stop atomic.Bool
	go func() {
		_, _ = bufio.NewReader(os.Stdin).ReadByte() // Any result ends the work.
		stop.Store(true)
	}()
	f, err := os.Create(path)
	for n := 1; err == nil; n++ {
		if _, err = f.Write(recordOf(n)); err == nil && stop.Load() {
			fmt.Println(n)
			return f.Close()
		}
		if err = errors.Join(err, f.Sync()); err == nil {
			fmt.Println(n)
		}
	}
	return err
}
