package fusefs

import (
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
)

// router serves the requests for .snapshots and the nodes below it, and passes all other requests to the live file
// system. Write and Fallocate need no route, because no file in a snapshot can be opened for writing.
type router struct {
	*fileSystem
	snapshots *snapshotFS
}

// respond ends a request whose result is known in advance.
func (fs *router) respond(op string, in *fuse.InHeader, err error) fuse.Status {
	r := fs.begin(op, nil, in)
	return r.end(err)
}

func (fs *router) Lookup(cancel <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Lookup(cancel, in, name, out)
	}
	r := fs.begin("lookup", cancel, in)
	return r.end(fs.snapshots.lookup(&r, name, out))
}

func (fs *router) GetAttr(cancel <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.GetAttr(cancel, in, out)
	}
	r := fs.begin("getattr", cancel, &in.InHeader)
	return r.end(fs.snapshots.getAttr(&r, out))
}

func (fs *router) Readlink(cancel <-chan struct{}, in *fuse.InHeader) ([]byte, fuse.Status) {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Readlink(cancel, in)
	}
	r := fs.begin("readlink", cancel, in)
	target, err := fs.snapshots.readlink(&r)
	return []byte(target), r.end(err)
}

func (fs *router) GetXAttr(cancel <-chan struct{}, in *fuse.InHeader, name string, dest []byte) (uint32, fuse.Status) {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.GetXAttr(cancel, in, name, dest)
	}
	r := fs.begin("getxattr", cancel, in)
	size, err := fs.snapshots.getXattr(&r, name, dest)
	return size, r.end(err)
}

func (fs *router) ListXAttr(cancel <-chan struct{}, in *fuse.InHeader, dest []byte) (uint32, fuse.Status) {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.ListXAttr(cancel, in, dest)
	}
	r := fs.begin("listxattr", cancel, in)
	size, err := fs.snapshots.listXattr(&r, dest)
	return size, r.end(err)
}

func (fs *router) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Open(cancel, in, out)
	}
	r := fs.begin(opOpen, cancel, &in.InHeader)
	return r.end(fs.snapshots.open(&r, in.Flags, out))
}

func (fs *router) OpenDir(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.OpenDir(cancel, in, out)
	}
	r := fs.begin(opOpenDir, cancel, &in.InHeader)
	return r.end(fs.snapshots.open(&r, in.Flags, out))
}

func (fs *router) Read(cancel <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Read(cancel, in, buf)
	}
	r := fs.begin("read", cancel, &in.InHeader)
	n, err := fs.snapshots.read(&r, in, buf)
	if err != nil {
		return nil, r.end(err)
	}
	return fuse.ReadResultData(buf[:n]), r.end(nil)
}

func (fs *router) Lseek(cancel <-chan struct{}, in *fuse.LseekIn, out *fuse.LseekOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Lseek(cancel, in, out)
	}
	r := fs.begin("lseek", cancel, &in.InHeader)
	return r.end(fs.snapshots.seek(&r, in, out))
}

func (fs *router) ReadDir(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	if searchesRoot(in) {
		return fs.listSnapshotsDir(in, listing{DirEntryList: out})
	}
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.ReadDir(cancel, in, out)
	}
	r := fs.begin("readdir", cancel, &in.InHeader)
	return r.end(fs.snapshots.readDir(&r, in, listing{DirEntryList: out}))
}

func (fs *router) ReadDirPlus(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	if searchesRoot(in) {
		return fs.listSnapshotsDir(in, listing{DirEntryList: out, plus: true})
	}
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.ReadDirPlus(cancel, in, out)
	}
	r := fs.begin("readdirplus", cancel, &in.InHeader)
	return r.end(fs.snapshots.readDir(&r, in, listing{DirEntryList: out, plus: true}))
}

func (fs *router) Release(cancel <-chan struct{}, in *fuse.ReleaseIn) {
	if !inSnapshots(in.NodeId) {
		fs.fileSystem.Release(cancel, in)
		return
	}
	fs.snapshots.release(in.Fh)
	fs.respond("release", &in.InHeader, nil)
}

func (fs *router) ReleaseDir(in *fuse.ReleaseIn) {
	if !inSnapshots(in.NodeId) {
		fs.fileSystem.ReleaseDir(in)
		return
	}
	fs.snapshots.release(in.Fh)
	fs.respond("releasedir", &in.InHeader, nil)
}

func (fs *router) Flush(cancel <-chan struct{}, in *fuse.FlushIn) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Flush(cancel, in)
	}
	return fs.respond("flush", &in.InHeader, nil)
}

func (fs *router) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Fsync(cancel, in)
	}
	return fs.respond("fsync", &in.InHeader, nil)
}

func (fs *router) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.FsyncDir(cancel, in)
	}
	return fs.respond("fsyncdir", &in.InHeader, nil)
}

func (fs *router) GetLk(cancel <-chan struct{}, in *fuse.LkIn, out *fuse.LkOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.GetLk(cancel, in, out)
	}
	r := fs.begin("getlk", cancel, &in.InHeader)
	out.Lk = fuse.FileLock{Typ: syscall.F_UNLCK}
	return r.end(nil)
}

func (fs *router) SetLk(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.SetLk(cancel, in)
	}
	return fs.respond("setlk", &in.InHeader, lockInSnapshot(in))
}

func (fs *router) SetLkw(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.SetLkw(cancel, in)
	}
	return fs.respond("setlkw", &in.InHeader, lockInSnapshot(in))
}

func (fs *router) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.SetAttr(cancel, in, out)
	}
	return fs.respond("setattr", &in.InHeader, mount.EROFS)
}

func (fs *router) SetXAttr(cancel <-chan struct{}, in *fuse.SetXAttrIn, name string, value []byte) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.SetXAttr(cancel, in, name, value)
	}
	return fs.respond("setxattr", &in.InHeader, mount.EROFS)
}

func (fs *router) RemoveXAttr(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.RemoveXAttr(cancel, in, name)
	}
	return fs.respond("removexattr", in, mount.EROFS)
}

func (fs *router) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Create(cancel, in, name, out)
	}
	return fs.respond(opCreate, &in.InHeader, mount.EROFS)
}

func (fs *router) Mknod(cancel <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Mknod(cancel, in, name, out)
	}
	return fs.respond("mknod", &in.InHeader, mount.EROFS)
}

func (fs *router) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Mkdir(cancel, in, name, out)
	}
	return fs.respond("mkdir", &in.InHeader, mount.EROFS)
}

func (fs *router) Symlink(cancel <-chan struct{}, in *fuse.InHeader, target, name string, out *fuse.EntryOut) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Symlink(cancel, in, target, name, out)
	}
	return fs.respond("symlink", in, mount.EROFS)
}

func (fs *router) Link(cancel <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	switch {
	case inSnapshots(in.NodeId):
		return fs.respond("link", &in.InHeader, mount.EROFS)
	case inSnapshots(in.Oldnodeid):
		return fs.respond("link", &in.InHeader, syscall.EXDEV) // Many programs then copy the file.
	}
	return fs.fileSystem.Link(cancel, in, name, out)
}

func (fs *router) Unlink(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Unlink(cancel, in, name)
	}
	return fs.respond("unlink", in, mount.EROFS)
}

func (fs *router) Rmdir(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	if !inSnapshots(in.NodeId) {
		return fs.fileSystem.Rmdir(cancel, in, name)
	}
	return fs.respond("rmdir", in, mount.EROFS)
}

func (fs *router) Rename(cancel <-chan struct{}, in *fuse.RenameIn, oldName, newName string) fuse.Status {
	if !inSnapshots(in.NodeId) && !inSnapshots(in.Newdir) {
		return fs.fileSystem.Rename(cancel, in, oldName, newName)
	}
	return fs.respond("rename", &in.InHeader, mount.EROFS)
}
