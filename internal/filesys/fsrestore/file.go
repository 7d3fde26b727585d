package fsrestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// cleanupTime limits the removal of a temporary file after an interruption.
const cleanupTime = 5 * time.Second

// restoreFile restores a name that is not a directory.
func (r *Restore) restoreFile(ctx context.Context, it item) error {
	found, err := r.to.lookup(ctx, it.dir, it.name)
	same := false
	if err == nil && found.Ino != 0 {
		same, err = r.isSame(ctx, &it.saved, &found)
	}
	if err != nil {
		return r.report(it, Failed, err)
	}
	if same {
		r.noteLink(&it.saved, found)
		return r.report(it, Unchanged, nil)
	}
	if found.Ino != 0 {
		if err := r.refuseToReplace(&it.saved, &found); err != nil {
			return r.report(it, Kept, err)
		}
		if typeOf(&found) == typeOf(&it.saved) {
			it.saved.Mode &= found.Mode
		}
	}
	if err = refuseExposure(it); err == nil && !r.DryRun {
		err = r.writeFile(ctx, it, &found)
	}
	return r.report(it, Restored, err)
}

// refuseToReplace returns the reason why a file of the target must stay, or nil.
func (r *Restore) refuseToReplace(saved, found *mount.Attr) error {
	switch {
	case found.Ino.IsDir():
		return errors.New("it is a directory in the file system, but not in the backup: move the directory away")
	case !r.Overwrite:
		return errors.New("it has other content than in the backup: pass --overwrite to replace it")
	case typeOf(found) != fsformat.ModeSymlink && typeOf(found) == typeOf(saved) && !sameOwners(saved, found):
		return errors.New("it has other content, and its owner, group or ACL has changed since the backup: move the file away, so that the saved file can be restored with its former permissions")
	}
	return nil
}

// sameOwners reports whether two inodes have the same owner, group and access ACL.
func sameOwners(a, b *mount.Attr) bool { return a.UID == b.UID && a.GID == b.GID && a.ACL == b.ACL }

// noteLink records an inode of the target, so that the saved file's other hard links are restored as links to that
// inode. It does so only if the inode grants the same access.
func (r *Restore) noteLink(saved *mount.Attr, restored mount.Attr) {
	if saved.Nlink > 1 && sameOwners(saved, &restored) && saved.Mode == restored.Mode {
		r.links[saved.Ino] = restored
	}
}

// isSame reports whether an inode of the target has the saved type and content.
func (r *Restore) isSame(ctx context.Context, saved, found *mount.Attr) (bool, error) {
	if typeOf(saved) != typeOf(found) || saved.Size != found.Size || saved.Rdev != found.Rdev {
		return false, nil
	}
	switch typeOf(saved) {
	case fsformat.ModeRegular:
		return r.hasSameContent(ctx, saved, found)
	case fsformat.ModeSymlink:
		want, err := r.from.readlink(ctx, saved.Ino)
		if err != nil {
			return false, err
		}
		got, err := r.to.readlink(ctx, found.Ino)
		return got == want, err
	}
	return true, nil
}

// hasSameContent compares two files of equal size, and skips the holes that they share. Equal timestamps would not
// prove equal content, because any writer can set them.
func (r *Restore) hasSameContent(ctx context.Context, saved, found *mount.Attr) (bool, error) {
	from, err := r.from.open(ctx, saved.Ino)
	if err != nil {
		return false, err
	}
	defer from.close(ctx)
	to, err := r.to.open(ctx, found.Ino)
	if err != nil {
		return false, err
	}
	defer to.close(ctx)
	wantBuf, gotBuf := bufferFor(saved), bufferFor(saved)
	for off := int64(0); off < saved.Size; {
		nextSaved, err := from.seek(ctx, off, false)
		if err != nil {
			return false, err
		}
		nextFound, err := to.seek(ctx, off, false)
		if off = min(nextSaved, nextFound); err != nil || off >= saved.Size {
			return true, err
		}
		want, err := from.read(ctx, wantBuf, off)
		if err != nil {
			return false, err
		}
		got, err := to.read(ctx, gotBuf, off)
		if err == mount.EIO { // A damaged file in the target counts as different, so that it can be restored.
			return false, nil
		}
		if err != nil || !bytes.Equal(got, want) {
			return false, err
		}
		off += int64(len(want))
	}
	return true, nil
}

func bufferFor(a *mount.Attr) []byte { return make([]byte, min(a.Size, fsformat.MaxBlockSize)) }

// writeFile creates a file under a temporary name, and renames it. The found argument describes the file to replace, or
// is zero.
func (r *Restore) writeFile(ctx context.Context, it item, found *mount.Attr) (err error) {
	// The name is the same in every run, so that a repeated restore removes the leftover of a crash.
	temporary := fmt.Sprintf(".foci-restore-%x", uint64(it.saved.Ino))
	unlink := func(c *mount.Call) error { return c.Unlink(it.dir, temporary) }
	if err := r.to.do(ctx, unlink); err != nil && err != mount.ENOENT {
		return err
	}
	defer func() {
		if err != nil {
			cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
			defer cancel()
			_ = r.to.do(cleanup, unlink) // The first error is the cause.
		}
	}()
	made, err := r.makeFile(ctx, it, temporary)
	if err != nil {
		return err
	}
	if err := r.requireSame(ctx, it.dir, temporary, &made); err != nil { // Another restore may be using the name.
		return err
	}
	flags := mount.NoReplace
	if found.Ino != 0 {
		flags = 0
		if err := r.requireSame(ctx, it.dir, it.name, found); err != nil {
			return err
		}
	}
	err = r.to.do(ctx, func(c *mount.Call) error {
		_, _, err := c.Rename(it.dir, temporary, it.dir, it.name, flags)
		return err
	})
	if err == nil {
		r.noteLink(&it.saved, made)
	}
	return err
}

// makeFile creates a complete copy of a saved file, or a hard link to an earlier copy.
func (r *Restore) makeFile(ctx context.Context, it item, name string) (made mount.Attr, err error) {
	if it.saved.Nlink > 1 {
		if first, ok := r.links[it.saved.Ino]; ok && first.Mode == it.saved.Mode {
			return get(ctx, r.to, func(c *mount.Call) (mount.Attr, error) { return c.Link(first.Ino, it.dir, name) })
		}
	}
	node := mount.NewNode{Mode: typeOf(&it.saved), Rdev: it.saved.Rdev}
	xattrs, err := r.from.xattrs(ctx, it.saved.Ino)
	if err == nil && node.Mode == fsformat.ModeSymlink {
		node.Target, err = r.from.readlink(ctx, it.saved.Ino)
	}
	if err == nil {
		made, err = get(ctx, r.to, func(c *mount.Call) (mount.Attr, error) { return c.Create(it.dir, name, node) })
	}
	if err == nil && sizeOf(&it.saved) > 0 {
		err = r.copyContent(ctx, &it.saved, made.Ino)
	}
	if err == nil {
		err = r.setAttributes(ctx, made.Ino, &it.saved, xattrs)
	}
	if err != nil {
		return made, err
	}
	return r.to.attr(ctx, made.Ino)
}

// copyContent copies the data of a file, and keeps its holes.
func (r *Restore) copyContent(ctx context.Context, saved *mount.Attr, ino mount.Ino) error {
	from, err := r.from.open(ctx, saved.Ino)
	if err != nil {
		return err
	}
	defer from.close(ctx)
	to, err := r.to.open(ctx, ino)
	if err != nil {
		return err
	}
	defer to.close(ctx)
	buf := bufferFor(saved)
	for hole := int64(0); hole < saved.Size; {
		off, err := from.seek(ctx, hole, false)
		if err != nil {
			return err
		}
		if off >= saved.Size {
			return r.setAttr(ctx, ino, mount.AttrChange{Size: &saved.Size})
		}
		if hole, err = from.seek(ctx, off, true); err != nil {
			return err
		}
		for off < hole {
			data, err := from.read(ctx, buf[:min(int64(len(buf)), hole-off)], off)
			if err == nil && len(data) == 0 {
				err = ErrDamaged
			}
			if err == nil {
				off, err = to.write(ctx, data, off)
			}
			if err != nil {
				return err
			}
			r.Progress(int64(len(data)))
		}
	}
	return nil
}
