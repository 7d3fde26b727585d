package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The names of the files, without the suffix.
const (
	changesName  = "changes"
	deniedName   = "denied"
	sharesName   = "shares"
	sessionsName = "sessions"
	suffix       = ".log"
)

// file manages the files for one kind of line: the current file NAME.log and the rotated files NAME.NUMBER.log.
type file struct {
	dir, name string
	maxSize   int64
	keep      int
	log       *slog.Logger
}

func (f *file) path() string { return filepath.Join(f.dir, f.name+suffix) }

func (f *file) rotatedPath(number uint64) string {
	return filepath.Join(f.dir, fmt.Sprintf("%s.%06d%s", f.name, number, suffix))
}

// Check returns an error if the files of a log cannot be opened for writing in dir. It creates dir
// and the files.
func Check(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, name := range []string{changesName, deniedName, sharesName, sessionsName} {
		out, err := (&file{dir: dir, name: name}).open()
		if err != nil {
			return err
		}
		_ = out.Close() // nothing was written
	}
	return nil
}

func (f *file) open() (*os.File, error) {
	// A missing parent may be a disk that is no longer mounted, so it is not created.
	if err := os.Mkdir(f.dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, err
	}
	return os.OpenFile(f.path(), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
}

// write appends lines and fsyncs them. If it fails, it removes the part that it has written. It opens
// the file for each call, so other programs may move the file away at any time.
func (f *file) write(lines []byte) error {
	if info, err := os.Stat(f.path()); err == nil && info.Size() > 0 && info.Size()+int64(len(lines)) > f.maxSize {
		if err := f.rotate(); err != nil {
			return err
		}
	}
	out, err := f.open()
	if err != nil {
		return err
	}
	defer out.Close() // Sync reports the errors of the writes.
	info, err := out.Stat()
	if err != nil {
		return err
	}
	var last [1]byte
	if _, err := out.ReadAt(last[:], info.Size()-1); err == nil && last[0] != '\n' {
		lines = append([]byte{'\n'}, lines...) // A crash has cut off the last line.
	}
	if _, err = out.Write(lines); err == nil {
		err = out.Sync()
	}
	if err != nil {
		return errors.Join(err, out.Truncate(info.Size()))
	}
	if info.Size() == 0 {
		syncDir(f.dir)
		syncDir(filepath.Dir(f.dir))
	}
	return nil
}

// syncDir makes the names in a directory durable, on systems that can fsync a directory.
func syncDir(path string) {
	if dir, err := os.Open(path); err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
}

// rotate gives the current file the next number, and removes the oldest rotated files.
func (f *file) rotate() error {
	entries, err := os.ReadDir(f.dir)
	if err != nil {
		return err
	}
	var numbers []uint64
	next := uint64(1)
	for _, e := range entries {
		n, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(e.Name(), f.name+"."), suffix), 10, 63)
		if err == nil && e.Name() == filepath.Base(f.rotatedPath(n)) {
			numbers, next = append(numbers, n), max(next, n+1)
		}
	}
	if err := os.Rename(f.path(), f.rotatedPath(next)); err != nil {
		return err
	}
	slices.Sort(numbers)
	for _, n := range numbers[:max(0, len(numbers)+1-f.keep)] {
		if err := os.Remove(f.rotatedPath(n)); err != nil {
			f.log.Warn("cannot remove an old audit log", "err", err)
		}
	}
	return nil
}
