package bucketfs

import (
	"context"
	"strings"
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
		e, err := fs.find(ctx, fs.inodes.get(in.NodeId).key, name)
		if err == nil {
			e.name = name
			fs.fillEntry(out, in.NodeId, e, asked)
		}
		return err
	})
}

// find returns the entry with a name in the directory with the given prefix.
func (fs *fileSystem) find(ctx context.Context, prefix, name string) (entry, error) {
	component, isLong, isEscaped := parseName(name)
	if isPlain(prefix, name) {
		component = name
	} else if !isEscaped {
		return entry{}, syscall.ENOENT
	}
	key := prefix + component
	switch {
	case foci.ValidateKey(key) != nil:
		return entry{}, syscall.ENOENT
	case !isEscaped:
		return fs.findPlain(ctx, key)
	case isLong:
		return fs.findLong(ctx, prefix, component, name)
	case !strings.HasSuffix(component, "/"):
		// The tagged name works even if no directory shadows the object, because the directory may have gone since the listing.
		return fs.findObject(ctx, key)
	case nameOf(prefix, component, false) != name: // The kernel allows only one name for a directory.
		return entry{}, syscall.ENOENT
	}
	found, err := fs.hasKeys(ctx, key)
	if err == nil && !found {
		err = syscall.ENOENT
	}
	return entry{identity: identity{key: key}}, err
}

// findPlain returns the directory key+"/" if any key begins with that prefix, and otherwise the object.
func (fs *fileSystem) findPlain(ctx context.Context, key string) (entry, error) {
	var object entry
	stat := make(chan error, 1)
	go func() {
		var err error
		object, err = fs.findObject(ctx, key)
		stat <- err
	}()
	if isDir, err := fs.hasKeys(ctx, key+"/"); isDir || err != nil {
		return entry{identity: identity{key: key + "/"}}, err
	}
	err := <-stat
	return object, err
}

func (fs *fileSystem) findObject(ctx context.Context, key string) (entry, error) {
	var info client.Info
	err := fs.retry(ctx, func() (err error) {
		info, err = fs.session.Stat(ctx, foci.Name{Bucket: fs.bucket, Key: key})
		return err
	})
	if err == nil && isMarker(key, info.Size) {
		err = syscall.ENOENT
	}
	return entry{identity: identity{key, true, info.Written, info.Size}, version: info.Version, versionID: info.VersionID}, err
}

// findLong finds the long component that is shown under the given name. It searches the components that begin with the
// start argument.
func (fs *fileSystem) findLong(ctx context.Context, prefix, start, name string) (entry, error) {
	for after := ""; ; {
		page, _, err := fs.listPage(ctx, prefix+start, after)
		if err != nil {
			return entry{}, err
		}
		for i := range page.Items {
			item := &page.Items[i]
			if nameOf(prefix, item.Key[len(prefix):], !item.Prefix) == name {
				return entryOf(item, name), nil
			}
		}
		if page.Next == "" {
			return entry{}, syscall.ENOENT
		}
		after = page.Next
	}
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

// fillEntry passes an entry to the kernel. The kernel may cache the entry for the attribute timeout, counted from the
// request to the cluster.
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
	a := fuse.Attr{Ino: e.number(), Mode: syscall.S_IFDIR | 0o755, Nlink: 1, Owner: fs.owner, Blksize: 128 << 10}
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
