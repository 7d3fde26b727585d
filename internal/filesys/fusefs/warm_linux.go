package fusefs

import (
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/filesys/fusecall"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// Ioctl serves [diskcache.WarmCommand]. The caller must have the file open for reading, so it could cause the same
// requests by simply reading the file.
func (fs *router) Ioctl(cancel <-chan struct{}, in *fuse.IoctlIn, request []byte, _ *fuse.IoctlOut, response []byte) fuse.Status {
	r := fs.begin("ioctl", cancel, &in.InHeader)
	return r.end(fs.volume.DiskCache().ServeWarm(in.Cmd, request, response, func(w *diskcache.Warming) error {
		if in.Flags&fuse.IOCTL_DIR != 0 {
			return mount.EISDIR
		}
		// A harmless signal, such as the Go runtime's SIGURG, must not interrupt warming. An interrupted write to the
		// cache would count as failed, and a second attempt would count the fetched content as present.
		stop := r.ignoreSignals()
		defer stop()
		initial := *w
		warm := func(cancel <-chan struct{}, reader *volume.Reader) error {
			*w = initial // The wait may repeat this function.
			return reader.Warm(&readContext{fuse.Context{Cancel: cancel}, r.trace}, w)
		}
		if inSnapshots(in.NodeId) {
			return fs.snapshots.withFile(&r, in.Fh, func(cancel <-chan struct{}, f *viewFile) error { return warm(cancel, f.reader) })
		}
		h := fs.handles.get(in.Fh)
		if !h.reads {
			return mount.EBADF
		}
		return r.wait(func(cancel <-chan struct{}) error { return warm(cancel, h.reader) })
	}))
}

// ignoreSignals makes an interrupt cancel the request only if its caller has abandoned it. Call stop after the last wait.
func (r *request) ignoreSignals() (stop func()) {
	server, thread, interrupt := r.fs.server, r.caller.Pid, r.cancel
	abandoned, done := make(chan struct{}), make(chan struct{})
	r.cancel = abandoned
	go func() {
		if await(done, interrupt) != nil && fusecall.AwaitAbandoned(server, thread, done) {
			close(abandoned)
		}
	}()
	return func() { close(done) }
}
