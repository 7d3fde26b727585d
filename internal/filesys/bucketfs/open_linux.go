package bucketfs

import (
	"context"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Open opens the version of an object that an inode stands for.
func (fs *fileSystem) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	return fs.serve("open", cancel, in.Pid, func(ctx context.Context) error {
		e := fs.inodes.get(in.NodeId)
		f, err := fs.openCurrent(ctx, in.NodeId, e)
		// The kernel repeats an open only once after ESTALE. It looks the name up again within the same system call, so
		// the version from that lookup is recent enough even if the object has changed again.
		if repeated := fs.reopens.note(in.Pid, e.key, err == syscall.ESTALE); repeated {
			f, err = fs.openVersion(ctx, e, e.selection())
		}
		if err == nil {
			out.Fh, out.OpenFlags = fs.files.add(f), fuse.FOPEN_KEEP_CACHE|fuse.FOPEN_NOFLUSH
		}
		return err
	})
}

// selection returns the options that open the entry's version after it has been replaced.
func (e *entry) selection() client.OpenOptions {
	if e.versionID != client.NullVersion {
		return client.OpenOptions{VersionID: e.versionID}
	}
	if e.version.Time != e.written.Time { // The content was stored again as a null version.
		return client.OpenOptions{VersionID: client.NullVersion}
	}
	return client.OpenOptions{Version: e.version}
}

// openVersion opens an object. It fails with ESTALE unless the selected version is that of e.
func (fs *fileSystem) openVersion(ctx context.Context, e *entry, o client.OpenOptions) (*file, error) {
	f := &file{fs: fs, size: e.size}
	f.ctx, f.cancel = context.WithCancel(fs.ctx) // The object must outlive the request.
	detach := context.AfterFunc(ctx, f.cancel)
	var object *client.Object
	asked := time.Now()
	err := fs.retry(ctx, func() (err error) {
		object, err = fs.session.Open(f.ctx, foci.Name{Bucket: fs.bucket, Key: e.key}, o)
		return err
	})
	switch kind := foci.KindOf(err); {
	case !detach():
		err = syscall.EINTR
	case kind == foci.NotFound, kind == foci.Gone:
		err = syscall.ESTALE
	case err == nil && (object.Info().Written != e.written || object.Info().Size != e.size):
		err = syscall.ESTALE
	}
	if err != nil {
		f.cancel()
		return nil, err
	}
	f.object.Store(object)
	f.useDisk(object.Info(), asked)
	return f, nil
}

// maxReopens limits the number of threads that a reopens table records.
const maxReopens = 4096

// reopens records each thread whose last open failed with ESTALE, with the key that the thread tried to open.
type reopens struct {
	mu   sync.Mutex
	keys map[uint32]string
}

// note records whether a thread's open found a stale inode. It reports whether that has happened for
// the second time in a row for the same key.
func (r *reopens) note(thread uint32, key string, stale bool) (repeated bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	repeated = stale && r.keys[thread] == key
	if repeated || !stale {
		delete(r.keys, thread)
		return repeated
	}
	if r.keys == nil || len(r.keys) >= maxReopens {
		r.keys = map[uint32]string{}
	}
	r.keys[thread] = key
	return false
}
