package fsexport

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Info describes a file.
type Info struct {
	Key  string
	Size int64
	// Written has the file's modification time, limited to the years 1970 to 2262. Its nonce changes whenever the
	// content does, so Written can take the place of [client.Info.Written], from which the gateway derives the ETag.
	Written foci.Version
	// Touched reports that the inode has changed since the modification time. A program may have set that time, so equal
	// times do not imply equal content.
	Touched bool
}

func (e *export) infoOf(key string, n *node) Info {
	const lastSecond = math.MaxInt64/int64(time.Second) - 1
	modified := time.Unix(min(max(n.mtime.Sec, 0), lastSecond), int64(n.mtime.Nsec))
	// Inode numbers and stamps recur after a restore, which gives the file system a new origin. They also recur under
	// the same origin if all disks are rolled back to earlier images. The change time then differs, because no program
	// can set it.
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %d %d %d", e.fs.volume.Origin(), n.ino, n.stamp, n.size, n.ctime))
	written := foci.Version{Time: modified.UnixNano(), Nonce: binary.BigEndian.Uint64(sum[:])}
	return Info{Key: key, Size: n.size, Written: written, Touched: n.mtime != n.ctime}
}

// File is one version of a file. It holds no resources, and is safe for concurrent use.
type File struct {
	Info
	pool       *Pool
	spec       client.Export
	origin     string
	version    version
	stripeSize int64
}

// Stat finds the file that has a key.
func (p *Pool) Stat(ctx context.Context, spec client.Export, key string) (*File, error) {
	var f *File
	err := p.use(ctx, spec.FileSystem, func(fs *fileSystem) error {
		e := &export{spec, fs}
		n, err := e.find(ctx, key)
		if err != nil {
			return err
		}
		f = &File{
			Info: e.infoOf(key, n), pool: p, spec: spec, version: n.version,
			origin: fs.volume.Origin(), stripeSize: int64(fs.volume.Superblock().StripeSize),
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (e *export) find(ctx context.Context, key string) (*node, error) {
	names, ok := splitKey(key)
	if !ok || foci.ValidateKey(key) != nil {
		return nil, errNoFile
	}
	at, err := e.root(ctx)
	if err == nil {
		at, err = e.resolve(ctx, at, names...)
	}
	switch {
	case err != nil:
		return nil, err
	case !at.isFile():
		return nil, errNoFile
	case !at.readable:
		return nil, errDenied
	}
	return &at, nil
}
