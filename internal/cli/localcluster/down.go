package localcluster

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/server/credential"
)

// runFile holds the process ID of the directory's Runner, which keeps the file locked.
const runFile = credential.LocalRunFile

// checkNotRunning returns a Busy error if another process is running the cluster.
func (l *Spec) checkNotRunning() error {
	f, err := os.Open(filepath.Join(l.Dir, runFile))
	if err != nil {
		return nil // the cluster has never run, or lockRunFile will report why the file is unreadable
	}
	defer f.Close()
	return l.lock(f)
}

// lockRunFile locks runFile and writes this process's ID to it. The lock lasts until release is
// called or the process exits.
func (l *Spec) lockRunFile() (release func() error, err error) {
	f, err := os.OpenFile(filepath.Join(l.Dir, runFile), os.O_RDWR|os.O_CREATE|noFollow, 0o600)
	if err != nil {
		return nil, err
	}
	if err = l.lock(f); err == nil {
		err = errors.Join(f.Truncate(0), write(f, strconv.Itoa(os.Getpid())))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f.Close, nil // closing the file releases the lock
}

func (l *Spec) lock(f *os.File) error {
	if tryLock(f) {
		return nil
	}
	return &foci.Error{Kind: foci.Busy, Op: "up", Where: l.Dir, Msg: "the cluster in this directory is already running as process " + strconv.Itoa(readPID(f)), Fix: "stop it with foci down"}
}

func write(f *os.File, text string) error {
	_, err := f.WriteAt([]byte(text), 0)
	return err
}

// readPID returns the process ID stored in f, or 0 if there is no valid ID.
func readPID(f *os.File) int {
	var text [20]byte
	n, _ := f.ReadAt(text[:], 0) // a short read returns io.EOF
	pid, err := strconv.Atoi(string(bytes.TrimSpace(text[:n])))
	if err != nil || pid < 2 {
		return 0
	}
	return pid
}

// Down stops the cluster that runs in dir and waits for its nodes to exit.
//
// It returns a NotFound error if no cluster is running there.
func Down(ctx context.Context, dir string) error {
	none := &foci.Error{Kind: foci.NotFound, Op: "down", Where: dir, Msg: "foci up is not running a cluster in this directory", Fix: "pass the cluster's directory with --dir"}
	f, err := os.OpenFile(filepath.Join(dir, runFile), os.O_RDWR|noFollow|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return none
	}
	if err != nil {
		return err
	}
	defer f.Close()
	pid := readPID(f)
	if pid == 0 || tryLock(f) {
		return none
	}
	if err := terminate(pid); err != nil {
		return foci.Errorf(foci.Denied, "cannot stop process %d, which runs the cluster in %s: %w", pid, dir, err)
	}
	for again := time.NewTicker(50 * time.Millisecond); !tryLock(f); {
		select {
		case <-ctx.Done():
			return foci.Errorf(foci.Canceled, "the nodes of %s are still stopping: %w", dir, context.Cause(ctx))
		case <-again.C:
		}
	}
	return nil
}
