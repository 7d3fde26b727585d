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
	"syscall"
	"time"

	"github.com/foci-store/foci"
)

const (
	privateFile   = 0o600
	privateFolder = 0o700

	// blockSize is the unit in which content is copied, and the minimum size of a hole that the backup does not record.
	blockSize = 128 << 10

	// These are two of the differences that [errDiffers] reports.
	otherContent, otherKind = "other content", "another type"
)

// file is an object, or any file of a file system except a directory.
type file struct {
	key      string // key is the name in the backup.
	modified time.Time
	saved    *attributes // saved is nil for an object, which becomes a private regular file.

	size int64
	open func() (io.Reader, error)
	// nextData is nil unless the file may be sparse. It is then [focifs.File.NextData], and open returns an [io.Seeker].
	nextData func(offset int64) (start, end int64, err error)
	target   string // target is the content of a symbolic link.
}

func (f *file) kind() fs.FileMode {
	if f.saved == nil {
		return 0
	}
	return f.saved.mode.Type()
}

// write stores a file under a name in root, whose folder must exist.
func (x *extraction) write(ctx context.Context, root *os.Root, name string, f *file) error {
	if old, err := root.Lstat(name); err == nil {
		difference, err := x.compare(ctx, root, name, old, f)
		switch {
		case err != nil:
			return err
		case difference == "":
			x.unchanged.Add(1)
			return nil
		case !x.Overwrite:
			return errDiffers(difference)
		}
	}
	// Write a new file even if only an attribute differs, because the old file may have a hard link outside the target.
	part := partName(name)
	defer func() { _ = root.Remove(part) }() // A rename has already removed the name.
	if err := x.create(ctx, root, part, f); err != nil {
		return err
	}
	x.restoreTime(root, part, f.key, f.modified)
	if err := x.publish(root, part, name); err != nil {
		return err
	}
	x.extracted.Add(1)
	x.bytes.Add(f.size)
	return nil
}

// compare describes how a local file differs from f, or returns "". It fails if the local file must not be replaced.
func (x *extraction) compare(ctx context.Context, root *os.Root, name string, old fs.FileInfo, f *file) (difference string, err error) {
	isSame := true
	switch kind := f.kind(); {
	case old.Mode().Type() != kind && !x.isTree:
		return "", errInTheWay
	case old.Mode().Type() != kind:
		return otherKind, nil
	case kind.IsRegular():
		isSame, err = hasContent(ctx, root, name, f)
	case kind == fs.ModeSymlink:
		target, _ := root.Readlink(name) // An unreadable link counts as different.
		isSame = target == f.target
	case kind&fs.ModeDevice != 0:
		isSame = inodeOf(old).device == f.saved.device
	}
	switch {
	case !isSame:
		return otherContent, err
	case f.saved == nil:
		return "", nil
	}
	return x.difference(root, name, old, f.saved), nil
}

// create makes a new file with everything but its modification time.
func (x *extraction) create(ctx context.Context, root *os.Root, name string, f *file) (err error) {
	switch f.kind() {
	case 0:
		out, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, privateFile)
		if err != nil {
			return local(err)
		}
		return cmp.Or(x.fill(ctx, out, f), local(out.Close()))
	case fs.ModeSymlink:
		err = root.Symlink(f.target, name)
	default:
		err = makeSpecial(root, name, f.kind(), f.saved.device)
	}
	switch {
	case errors.Is(err, syscall.EPERM) && f.kind()&fs.ModeDevice != 0:
		return local(errors.New("it is a device, which only root can create, and only outside a container"))
	case err != nil:
		return local(err)
	case f.kind() != fs.ModeNamedPipe:
		return x.restore(unopened{root, name}, f.saved)
	}
	out, err := root.OpenFile(name, os.O_RDWR, 0) // With this flag, opening a FIFO does not wait for another process.
	if err != nil {
		return local(err)
	}
	return cmp.Or(x.restore(out, f.saved), local(out.Close()))
}

// partName returns the name of an unfinished file beside the given file.
func partName(name string) string { return path.Join(path.Dir(name), ".foci-"+rand.Text()[:12]) }

// fill writes the content and the attributes, and leaves holes for long runs of zeros.
func (x *extraction) fill(ctx context.Context, out *os.File, f *file) error {
	err := f.eachBlock(ctx, func(block []byte, offset int64) (err error) {
		if len(block) < blockSize || !isZero(block) {
			_, err = out.WriteAt(block, offset)
		}
		x.from.Progress.Bytes.Add(int64(len(block)))
		return local(err)
	})
	if err == nil {
		err = local(out.Truncate(f.size))
	}
	if err == nil && f.saved != nil {
		err = x.restore(out, f.saved)
	}
	if err != nil {
		return err
	}
	return local(out.Sync())
}

func isZero(block []byte) bool { return len(bytes.TrimLeft(block, "\x00")) == 0 }

// eachBlock reads the content, and skips the holes. It fails if the content is shorter than the file's size.
func (f *file) eachBlock(ctx context.Context, visit func(block []byte, offset int64) error) error {
	r, err := f.open()
	if err != nil {
		return err
	}
	buffer, end := make([]byte, min(f.size, blockSize)), f.size
	if f.nextData != nil {
		end = 0
	}
	for offset := int64(0); offset < f.size; {
		if offset == end {
			if offset, end, err = f.nextData(offset); err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
			_, _ = r.(io.Seeker).Seek(offset, io.SeekStart) // The offset is valid.
		}
		block := buffer[:min(blockSize, end-offset)]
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
		offset += int64(len(block))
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
	buffer, compared := make([]byte, min(f.size, blockSize)), int64(0)
	// matchesHole compares the local file with the hole that ends at an offset.
	matchesHole := func(end int64) bool {
		for compared < end {
			offset, hasData := skipHole(old, compared)
			if !hasData || offset >= end {
				break
			}
			block := buffer[:min(blockSize, end-offset)]
			if n, _ := old.ReadAt(block, offset); n < len(block) || !isZero(block) || ctx.Err() != nil {
				return false
			}
			compared = offset + int64(len(block))
		}
		return true
	}
	errOther := errors.New(otherContent)
	err = f.eachBlock(ctx, func(block []byte, offset int64) error {
		if !matchesHole(offset) {
			return errOther
		}
		if n, _ := old.ReadAt(buffer[:len(block)], offset); !bytes.Equal(buffer[:n], block) {
			return errOther
		}
		compared = offset + int64(len(block))
		return nil
	})
	if err != nil && !errors.Is(err, errOther) {
		return false, err
	}
	return err == nil && matchesHole(f.size), context.Cause(ctx)
}

// publish gives a complete file its name. A hard link, unlike a rename, never replaces a file that has appeared
// meanwhile.
func (x *extraction) publish(root *os.Root, part, name string) error {
	if !x.Overwrite && root.Link(part, name) == nil {
		return nil
	}
	switch old, err := root.Lstat(name); { // Some file systems, such as exFAT, have no links.
	case err == nil && old.IsDir():
		if !x.Overwrite || !x.isTree || root.Remove(name) != nil { // Only an empty directory can be removed.
			return errInTheWay
		}
	case err == nil && !x.Overwrite:
		return errDiffers(otherContent)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return local(err)
	}
	return local(root.Rename(part, name))
}
