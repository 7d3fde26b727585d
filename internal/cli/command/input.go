package command

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

// readAhead is the size of each read from an input that may block.
const readAhead = 256 << 10

// interruptible wraps a reader that may block forever, such as a pipe, and stops waiting when ctx
// is done. The blocked read then stays in its goroutine until the process exits.
type interruptible struct {
	ctx  context.Context
	from io.Reader

	reading bool // reading reports whether a background read is in progress.
	done    chan readResult
	buf     []byte
	unread  []byte // unread is the part of buf that has not been returned yet.
	err     error  // err is returned once unread is empty.
}

type readResult struct {
	n   int
	err error
}

func newInterruptible(ctx context.Context, from io.Reader) *interruptible {
	return &interruptible{ctx: ctx, from: from, done: make(chan readResult, 1), buf: make([]byte, readAhead)}
}

// Read returns the available data, or an error of kind Canceled if ctx is done first.
func (r *interruptible) Read(p []byte) (int, error) {
	for len(r.unread) == 0 && r.err == nil {
		if !r.reading {
			r.reading = true
			go func() {
				n, err := r.from.Read(r.buf)
				r.done <- readResult{n, err}
			}()
		}
		select {
		case got := <-r.done:
			r.reading, r.unread, r.err = false, r.buf[:got.n], got.err
		case <-r.ctx.Done():
			return 0, foci.Errorf(foci.Canceled, "%w", context.Cause(r.ctx))
		}
	}
	n := copy(p, r.unread)
	if r.unread = r.unread[n:]; n > 0 || len(p) == 0 {
		return n, nil
	}
	return 0, r.err
}

// Input opens the file that args names, or standard input. Unless the input is a regular file, size
// is -1 and reads are interrupted when ctx is done.
func (a *App) Input(ctx context.Context, args []string) (in io.Reader, size int64, done func(), err error) {
	in, done = a.Stdin, func() {}
	if len(args) > 0 && args[0] != "-" {
		f, err := openInput(ctx, args[0])
		if err != nil {
			return nil, 0, nil, err
		}
		in, done = f, func() { f.Close() }
	}
	if f, ok := in.(*os.File); ok {
		if size := regularSize(f); size >= 0 {
			return f, size, done, nil
		}
		done = func() {} // Closing the file would block on a read in progress.
	}
	return newInterruptible(ctx, in), -1, done, nil
}

// ReadText reads a text file of at most limit bytes, or standard input for "-".
func (a *App) ReadText(path string, limit int64) (text []byte, err error) {
	if path == "-" {
		path = "standard input"
		text, err = files.ReadText(a.Stdin, limit)
	} else {
		text, err = files.ReadTextFile(files.OS(), path, limit)
	}
	switch {
	case errors.Is(err, files.ErrTooLong):
		return nil, foci.Errorf(foci.TooLarge, "%s is larger than the limit of %d bytes", path, limit)
	case foci.KindOf(err) == foci.Invalid:
		return nil, foci.Errorf(foci.Invalid, "%s: %w", path, err)
	}
	return text, err
}

// openInput opens a file for reading and rejects directories. Opening a named pipe blocks until the
// pipe has a writer or ctx is done.
func openInput(ctx context.Context, path string) (*os.File, error) {
	if err := CheckLocalPath("FILE", path); err != nil {
		return nil, err
	}
	type opened struct {
		f   *os.File
		err error
	}
	c := make(chan opened, 1)
	go func() {
		f, err := os.Open(path)
		c <- opened{f, err}
	}()
	select {
	case o := <-c:
		if o.err != nil {
			return nil, o.err
		}
		if info, err := o.f.Stat(); err == nil && info.IsDir() {
			o.f.Close()
			return nil, Usagef("%s is a folder; use foci cp -r to copy folders", path)
		}
		return o.f, nil
	case <-ctx.Done():
		return nil, &foci.Error{Kind: foci.Canceled, Where: path, Msg: "canceled before the file was opened; nothing was stored", Err: context.Cause(ctx)}
	}
}

// regularSize returns the number of unread bytes in a regular file, or -1 for any other file.
func regularSize(f *os.File) int64 {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return -1
	}
	at, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return -1
	}
	return max(0, info.Size()-at)
}
