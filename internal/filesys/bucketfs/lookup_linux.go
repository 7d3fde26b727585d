package bucketfs

import (
	"context"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const (
	maxName = 255 // maxName is the longest component of a path, in bytes.
	// attrValid is how long the kernel may cache the attributes of an inode, which never change. The
	// attribute timeout applies to the name instead.
	attrValid = time.Hour
)

// Lookup finds a name in a directory.
func (fs *fileSystem) Lookup(cancel <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	return fs.serve("lookup", cancel, in.Pid, func(ctx context.Context) error {
		if len(name) > maxName {
			return syscall.ENAMETOOLONG
		}
		asked := time.Now()
		e, err := fs.find(ctx, fs.inodes.get(in.NodeId).key+name)
		if err == nil {
			fs.fillEntry(out, in.NodeId, e, asked)
		}
		return err
	})
}

// find returns the directory key+"/" if any key begins with that prefix, and otherwise the object.
func (fs *fileSystem) find(ctx context.Context, key string) (entry, error) {
	if foci.ValidateKey(key) != nil {
		return entry{}, syscall.ENOENT
	}
	var info client.Info
	stat := make(chan error, 1)
	go func() {
		stat <- fs.retry(ctx, func() (err error) {
			info, err = fs.session.Stat(ctx, foci.Name{Bucket: fs.bucket, Key: key})
			return err
		})
	}()
	if isDir, err := fs.hasKeys(ctx, key+"/"); isDir || err != nil {
		return entry{identity: identity{key: key + "/"}}, err
	}
	if err := <-stat; err != nil {
		return entry{}, err
	}
	return entry{identity{key, info.Written, info.Size}, info.Version, info.VersionID}, nil
}

// hasKeys reports whether any key begins with prefix.
func (fs *fileSystem) hasKeys(ctx context.Context, prefix string) (found bool, err error) {
	if len(prefix) > foci.MaxKeyLen {
		return false, nil
	}
	err = fs.retry(ctx, func() error {
		for _, err := range fs.session.List(ctx, fs.bucket, client.ListOptions{Prefix: prefix, Limit: 1}) {
			found = err == nil
			return err
		}
		return nil
	})
	return found, err
}

// fillEntry hands an entry to the kernel, which may cache it until the attribute timeout has passed
// since the cluster was asked.
func (fs *fileSystem) fillEntry(out *fuse.EntryOut, parent uint64, e entry, asked time.Time) {
	out.NodeId = fs.inodes.remember(parent, e)
	out.SetEntryTimeout(max(fs.opts.AttrTimeout-time.Since(asked), 0))
	out.SetAttrTimeout(attrValid)
	out.Attr = fs.attr(&e)
}

// Forget releases the kernel's references to an inode.
func (fs *fileSystem) Forget(id, lookups uint64) { fs.inodes.forget(id, lookups) }

// GetAttr returns the attributes of an inode.
func (fs *fileSystem) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	out.SetTimeout(attrValid)
	out.Attr = fs.attr(fs.inodes.get(in.NodeId))
	return fuse.OK
}

// attr returns the attributes of an entry. The link count of a directory is 1, which tells programs
// such as find that the number of subdirectories is unknown.
func (fs *fileSystem) attr(e *entry) fuse.Attr {
	a := fuse.Attr{Ino: inodeNumber(e.key), Mode: syscall.S_IFDIR | 0o755, Nlink: 1, Owner: fs.owner, Blksize: 128 << 10}
	modified := fs.started
	if !e.isDir() {
		a.Mode, a.Size, a.Blocks = syscall.S_IFREG|0o644, uint64(e.size), uint64(e.size+511)/512
		modified = time.Unix(0, e.written.Time)
	}
	a.SetTimes(&modified, &modified, &modified)
	return a
}

// inodeNumber returns st_ino. It depends only on the key, so it is the same in every mount.
func inodeNumber(key string) uint64 { return max(xxhash.Sum64String(key)>>1, 1) }
