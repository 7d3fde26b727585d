package index

import (
	"context"
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// ErrDamaged marks damage that affects only the index, and that a rebuild repairs.
var ErrDamaged = errors.New("the index is damaged")

// Damaged wraps err in a Corrupt error that matches [ErrDamaged]. It returns nil if err is nil.
func Damaged(err error) error {
	if err == nil {
		return nil
	}
	return &foci.Error{
		Kind: foci.Corrupt, Op: "read index", Err: errors.Join(ErrDamaged, err),
		Fix: "restart the node: the index is then rebuilt from the log",
	}
}

// damaged makes the next start rebuild the index. A marker file is needed because Open does not
// always detect the damage that a read has found.
func (x *Index) damaged(o *Options, cause error) {
	x.log.Error("index is damaged; it will be rebuilt when the node is restarted", "err", cause)
	x.Distrust(o)
	x.corrupt.Store(true)
}

// IsCorrupt reports whether a read has found a damaged file.
func (x *Index) IsCorrupt() bool { return x.corrupt.Load() }

// Distrust makes the next start rebuild the index.
func (x *Index) Distrust(o *Options) {
	if err := vfs.WriteFile(o.FS, o.damageMarkerPath(), nil); err != nil {
		x.log.Error("cannot mark the index as damaged: remove the index directory before you restart the node", "err", err)
	}
}

// discardDamaged removes an index that was found to be damaged.
func discardDamaged(o *Options, files *vfs.Waiting) error {
	note := o.damageMarkerPath()
	if _, err := o.FS.Stat(note); err != nil {
		return nil // there is no damage marker file
	}
	if err := o.filesOf(files).RemoveAll(o.path()); err != nil {
		return err
	}
	if err := vfs.SyncDir(o.filesOf(files), o.parent().Dir); err != nil {
		return err
	}
	return files.Remove(note)
}

func (x *Index) setWriteError(err error) {
	why := "the index cannot write: " + err.Error()
	if x.trouble.Swap(&why) == nil {
		x.log.Error("index cannot write; writes are rejected until it can", "err", err)
	}
}

// recovered records that the index can write again, unless the index has failed permanently.
func (x *Index) recovered() {
	select {
	case <-x.gone:
	default:
		x.trouble.Store(nil)
	}
}

// Infof implements Pebble's logger and discards the message.
func (x *Index) Infof(string, ...any) {}

// Errorf implements Pebble's logger.
func (x *Index) Errorf(format string, args ...any) { x.log.Debug(fmt.Sprintf(format, args...)) }

// Eventf implements Pebble's tracer.
func (x *Index) Eventf(context.Context, string, ...any) {}

// IsTracingEnabled implements Pebble's tracer.
func (x *Index) IsTracingEnabled(context.Context) bool { return false }

// Fatalf implements Pebble's logger. Pebble expects the process to exit, but that would stop
// the node's other backends too. Instead, Fatalf fails the index and blocks the calling
// goroutine forever, with any locks that it holds. Reopening the index requires a new process.
func (x *Index) Fatalf(format string, args ...any) {
	x.failed(fmt.Sprintf(format, args...))
	select {}
}

// failed marks the index as failed, which stops all writes to it.
func (x *Index) failed(cause string) {
	why := "the index has failed, restart the node: " + cause
	x.trouble.Store(&why)
	x.log.Error("index failed; the backend rejects writes until the node is restarted", "err", why)
	x.Abandon()
}
