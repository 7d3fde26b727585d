package fusefs

import (
	"errors"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// preferredIO is st_blksize, from which programs choose the size of their buffers.
	preferredIO = 128 << 10
	// statfsBlock is the unit of the sizes that statfs returns.
	statfsBlock = 4096
	maxName     = 255
)

func (fs *fileSystem) fillAttr(out *fuse.Attr, a *mount.Attr) {
	*out = fuse.Attr{
		Ino: uint64(a.Ino), Mode: fs.kernelMode(a), Nlink: a.Nlink, Owner: fuse.Owner{Uid: a.UID, Gid: a.GID}, Rdev: uint32(a.Rdev),
		Size: uint64(a.Size), Blocks: uint64(a.Used+511) / 512, Blksize: preferredIO,
		Atime: uint64(a.Atime.Sec), Atimensec: a.Atime.Nsec,
		Mtime: uint64(a.Mtime.Sec), Mtimensec: a.Mtime.Nsec,
		Ctime: uint64(a.Ctime.Sec), Ctimensec: a.Ctime.Nsec,
	}
}

func (fs *fileSystem) sendAttr(a *mount.Attr, out *fuse.AttrOut) {
	out.SetTimeout(fs.nodes.sending(a))
	fs.fillAttr(&out.Attr, a)
}

func (r *request) getAttr() (a mount.Attr, err error) {
	err = r.do(func(c *mount.Call) (err error) {
		if a, err = c.GetAttr(r.ino); err == nil {
			r.fs.nodes.noteACL(&a)
		}
		return err
	})
	return a, err
}

func (fs *fileSystem) GetAttr(cancel <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	r := fs.begin("getattr", cancel, &in.InHeader)
	fs.nodes.droppedACL(r.ino)
	a, err := r.getAttr()
	if err == nil {
		r.revealChange(&a)
		fs.sendAttr(&a, out)
		r.reduceMode(&a, &out.Mode)
	}
	return r.end(err)
}

func (fs *fileSystem) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	r := fs.begin("setattr", cancel, &in.InHeader)
	a, err := r.setAttr(in)
	if err == nil {
		fs.sendAttr(&a, out)
		if _, ok := in.GetSize(); ok {
			fs.nodes.truncated(r.ino)
		}
	}
	return r.end(err)
}

func (r *request) setAttr(in *fuse.SetAttrIn) (a mount.Attr, err error) {
	change := attrChange(in)
	var lose privileges
	switch {
	case change == mount.AttrChange{}:
		// The kernel sends an empty change for chown(-1, -1), and before it writes to a setuid file. The kernel
		// has not checked permissions, so only root and the owner may clear the setuid and setgid bits here. A
		// write clears them in any case.
		if a, err = r.getAttr(); err != nil || r.caller.Uid != 0 && r.caller.Uid != a.UID {
			return a, err
		}
		lose = setID
	case change.UID != nil || change.GID != nil:
		lose = setID | capabilities
	case in.Valid&fuse.FATTR_KILL_SUIDGID != 0:
		lose = setID | capabilities
	case change.Size != nil:
		lose = capabilities
	}
	var h *mount.Handle
	run := r.commit
	if id, ok := in.GetFh(); ok {
		h, run = r.fs.handles.get(id).Handle, r.do // The handle's close stores the change.
	}
	var changedAt time.Time
	cleared, err := r.modifyWith(run, lose, func(c *mount.Call) (err error) {
		if a, err = c.SetAttr(r.ino, h, change); err == nil {
			r.fs.nodes.noteACL(&a)
			changedAt = time.Now()
		}
		return err
	})
	if err != nil && !changedAt.IsZero() {
		r.fs.dropAttrs(r.ino) // The kernel assumes that a failed call has changed nothing.
	}
	a.Mode &^= cleared
	a.Valid = max(a.Valid-time.Since(changedAt), 0) // The kernel counts its timeout from the response.
	return a, err
}

func attrChange(in *fuse.SetAttrIn) (change mount.AttrChange) {
	if mode, ok := in.GetMode(); ok {
		change.Mode = &mode
	}
	if uid, ok := in.GetUID(); ok {
		change.UID = &uid
	}
	if gid, ok := in.GetGID(); ok {
		change.GID = &gid
	}
	if size, ok := in.GetSize(); ok {
		change.Size = new(int64(size))
	}
	now := fsformat.TimestampOf(time.Now().UnixNano())
	switch {
	case in.Valid&fuse.FATTR_ATIME_NOW != 0:
		change.Atime = &now
	case in.Valid&fuse.FATTR_ATIME != 0:
		change.Atime = &fsformat.Timestamp{Sec: int64(in.Atime), Nsec: in.Atimensec}
	}
	switch {
	case in.Valid&fuse.FATTR_MTIME_NOW != 0:
		change.Mtime = &now
	case in.Valid&fuse.FATTR_MTIME != 0:
		change.Mtime = &fsformat.Timestamp{Sec: int64(in.Mtime), Nsec: in.Mtimensec}
	}
	return change
}

// privileges is a set of the privileges that an executable file can grant.
type privileges uint8

const (
	setID        privileges = 1 << iota // the setuid and setgid bits
	capabilities                        // the attribute security.capability
)

// modify applies a change to the request's inode, and then removes privileges from it. It returns the mode bits that it
// has cleared. The change acquires the inode's lease, so the removal of the privileges nearly always succeeds in the
// same attempt.
func (r *request) modify(lose privileges, change func(c *mount.Call) error) (cleared uint32, err error) {
	return r.modifyWith(r.do, lose, change)
}

// modifyWith is like modify. The run argument is r.do or r.commit.
func (r *request) modifyWith(run func(func(*mount.Call) error) error, lose privileges, change func(*mount.Call) error) (cleared uint32, err error) {
	if lose == 0 || r.ino.IsDir() {
		return 0, run(change)
	}
	changed, finished := false, false
	attempt := func(c *mount.Call) (err error) {
		if !changed {
			if err := change(c); err != nil {
				return err
			}
			changed = true
		}
		if lose&capabilities != 0 {
			if err := dropCapabilities(c, r.ino); err != nil {
				return err
			}
		}
		if lose&setID != 0 {
			cleared, err = r.dropSetID(c)
		}
		finished = err == nil
		return err
	}
	// Do not repeat an attempt that has finished. The signal then interrupted only the wait for the commit, and another
	// attempt could block until there is a quorum.
	if err = run(attempt); changed && !finished && interrupted(err) {
		err = r.fs.volume.DoCancel(nil, attempt) // A signal must not leave a changed file with its privileges.
	}
	return cleared, err
}

func dropCapabilities(c *mount.Call, ino mount.Ino) error {
	const name = mount.CapabilityXattr
	_, err := c.GetXattr(ino, name)
	if err == nil {
		err = c.RemoveXattr(ino, name)
	}
	if errors.Is(err, mount.ENODATA) {
		return nil
	}
	return err
}

// dropSetID clears the bits that ext4 clears, and returns them.
func (r *request) dropSetID(c *mount.Call) (cleared uint32, err error) {
	a, err := c.GetAttr(r.ino)
	if err != nil {
		return 0, err
	}
	cleared = a.Mode & syscall.S_ISUID
	if a.Mode&syscall.S_ISGID != 0 && (a.Mode&syscall.S_IXGRP != 0 || !r.caller.inGroup(a.GID)) {
		cleared |= syscall.S_ISGID
	}
	if cleared != 0 {
		_, err = c.SetAttr(r.ino, nil, mount.AttrChange{Mode: new(a.Mode & fsformat.ModePerm &^ cleared)})
	}
	return cleared, err
}

func (fs *fileSystem) StatFs(cancel <-chan struct{}, in *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	r := fs.begin("statfs", cancel, in)
	r.noticeGanesha()
	// The kernel tells a FUSE server about an unmount only afterwards, and never about syncfs. The last request of
	// umount(8) is statfs, so this is the only chance to make that command wait for the flush. umount ignores the
	// result, so a lost write is reported by the next fsync or when the mount ends.
	if !fs.readOnly && r.caller.status().Field("Name") == "umount" {
		if err := r.do((*mount.Call).Drain); err != nil {
			fs.logger.Error("could not flush before unmounting", "error", err)
			return r.end(err)
		}
	}
	var space volume.Space
	var inodes int64
	err := r.wait(func(cancel <-chan struct{}) (err error) {
		ctx := &fuse.Context{Cancel: cancel}
		if space, err = fs.volume.Space(ctx); err == nil {
			inodes, _ = fs.volume.Inodes(ctx, time.Second) // Report the sizes even if the inode count is unknown.
		}
		return err
	})
	free := uint64(space.Free) / statfsBlock
	*out = fuse.StatfsOut{
		Blocks: uint64(space.Total) / statfsBlock, Bfree: free, Bavail: free,
		Bsize: statfsBlock, Frsize: statfsBlock, NameLen: maxName,
	}
	if inodes > 0 {
		// Only space limits the number of inodes, so each free block counts as a free inode.
		out.Files, out.Ffree = uint64(inodes)+free, free
	}
	return r.end(err)
}
