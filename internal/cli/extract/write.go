package extract

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/foci-store/foci"
)

const (
	privateFile   = 0o600
	privateFolder = 0o700

	// blockSize is the unit in which content is copied, and the minimum size of a hole.
	blockSize = 128 << 10
)

// file is the content and the attributes of a regular file.
type file struct {
	size     int64
	modified time.Time
	open     func() (io.Reader, error)
	// describe, if not nil, gives the complete file its owner and its mode. The file is otherwise private.
	describe func(*os.File) error
}

// write stores a file under a name in root, whose folder must exist.
func (x *extraction) write(ctx context.Context, root *os.Root, name string, f *file) error {
	if old, err := root.Lstat(name); err == nil {
		if !old.Mode().IsRegular() {
			return errInTheWay
		}
		same, err := hasContent(ctx, root, name, f)
		switch {
		case err != nil:
			return err
		case same:
			x.unchanged.Add(1)
			return nil
		case !x.Overwrite:
			return errExists
		}
	}
	part := partName(name)
	out, err := root.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, privateFile)
	if err != nil {
		return local(err)
	}
	defer func() { _ = root.Remove(part) }() // A rename has already removed the name.
	if err := cmp.Or(x.fill(ctx, out, f), local(out.Close())); err != nil {
		return err
	}
	if err := root.Chtimes(part, time.Time{}, f.modified); err != nil {
		x.from.Warn("some files do not have their modification times: " + local(err).Error())
	}
	if err := x.publish(root, part, name); err != nil {
		return err
	}
	x.extracted.Add(1)
	x.bytes.Add(f.size)
	return nil
}

// partName returns the name of an unfinished file beside the given file.
func partName(name string) string { return path.Join(path.Dir(name), ".foci-"+rand.Text()[:12]) }

// fill writes the content and the attributes, and leaves holes for long runs of zeros.
func (x *extraction) fill(ctx context.Context, out *os.File, f *file) error {
	err := f.eachBlock(ctx, func(block []byte, offset int64) (err error) {
		if len(block) < blockSize || len(bytes.TrimLeft(block, "\x00")) > 0 {
			_, err = out.WriteAt(block, offset)
		}
		x.from.Progress.Bytes.Add(int64(len(block)))
		return local(err)
	})
	if err == nil {
		err = local(out.Truncate(f.size))
	}
	if err == nil && f.describe != nil {
		err = f.describe(out)
	}
	if err != nil {
		return err
	}
	return local(out.Sync())
}

// eachBlock reads the content. It fails if the content is shorter than the file's size.
func (f *file) eachBlock(ctx context.Context, visit func(block []byte, offset int64) error) error {
	r, err := f.open()
	if err != nil {
		return err
	}
	buffer := make([]byte, min(f.size, blockSize))
	for offset := int64(0); offset < f.size; offset += blockSize {
		block := buffer[:min(blockSize, f.size-offset)]
		_, err := io.ReadFull(r, block)
		if err == io.EOF || err == io.ErrUnexpectedEOF { // Do not use errors.Is, because a store's failure may wrap these errors.
			return foci.Errorf(foci.Corrupt, "the backup has fewer than the recorded %d bytes", f.size)
		}
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		if err := visit(block, offset); err != nil {
			return err
		}
	}
	return nil
}

// hasContent reports whether a local file has the content of f. An unreadable file counts as different.
func hasContent(ctx context.Context, root *os.Root, name string, f *file) (bool, error) {
	old, err := root.Open(name)
	if err != nil {
		return false, nil
	}
	defer func() { _ = old.Close() }() // The file was only read.
	if info, err := old.Stat(); err != nil || info.Size() != f.size {
		return false, nil
	}
	buffer := make([]byte, min(f.size, blockSize))
	err = f.eachBlock(ctx, func(block []byte, offset int64) error {
		if n, _ := old.ReadAt(buffer[:len(block)], offset); !bytes.Equal(buffer[:n], block) {
			return errExists
		}
		return nil
	})
	if errors.Is(err, errExists) {
		return false, nil
	}
	return err == nil, err
}

// publish gives a complete file its name. A hard link, unlike a rename, never replaces a file that has appeared
// meanwhile.
func (x *extraction) publish(root *os.Root, part, name string) error {
	if !x.Overwrite && root.Link(part, name) == nil {
		return nil
	}
	switch old, err := root.Lstat(name); { // Some file systems, such as exFAT, have no links.
	case err == nil && old.IsDir():
		return errInTheWay
	case err == nil && !x.Overwrite:
		return errExists
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return local(err)
	}
	return local(root.Rename(part, name))
}
