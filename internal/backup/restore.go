package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3/upload"
)

// Restore loads a backup into a new, empty cluster, whose nodes and groups may differ from
// those of the original. Nothing else may write to the cluster meanwhile. The client needs
// administrator rights and read and write access to all buckets.
//
// Restore verifies the backup first and stores nothing if it is damaged, or if the nodes lack a master key that
// the backup needs. Calling Restore again resumes an interrupted run. It returns when every object, version and
// chunk is on a quorum of its groups. If the cluster refuses individual items, Restore loads all others and
// returns [ErrIncomplete].
func Restore(ctx context.Context, c *client.Client, dir string, o Options) (Report, error) {
	o = o.defaults()
	m, err := archive.ReadManifest(o.fs, dir)
	if err != nil {
		return Report{}, err
	}
	r := &restoring{cluster: newCluster(c, &o), Options: o, dir: dir, m: m}
	if err := r.begin(ctx, c.Session(client.SessionOptions{Timeout: o.Patience})); err != nil {
		return Report{}, err
	}
	sum := report(m)
	for i := range numFiles(m) {
		if r.done.has(i) {
			sum.Kept++
		}
	}
	o.Progress.Total.Store(m.Bytes() + int64(m.Total.Bytes))
	for _, f := range m.FileSystemFiles() {
		o.Progress.Total.Add(int64(f.Bytes))
	}
	r.reloadMasterKeys(ctx)
	if err := verify(ctx, m, dir, &o, r.unwrap(ctx), func(i int) bool { return !r.done.has(i) }); err != nil {
		return Report{}, err
	}
	if err := r.requireDefaultKeys(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if sum.Kept == 0 {
		if err := r.done.write(ctx); err != nil {
			return Report{}, err
		}
	}
	if err := r.createFileSystems(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := r.applySettings(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := r.loadAll(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := r.finish(ctx); err != nil {
		return Report{}, err
	}
	return r.failures.report(sum)
}

// finish ends a restore whose files are all loaded.
//
// A backup has the records of the parts of open S3 uploads, but not their chunks, because no object
// references those chunks yet. finish removes these records, because completing such an upload
// would create an unreadable object. The removal lowers the number of objects, so a repeated run
// must not check that number again.
func (r *restoring) finish(ctx context.Context) error {
	if !r.done.Counted && r.failures.total() == 0 {
		if err := r.checkCount(ctx); err != nil {
			return err
		}
		r.done.Counted = true
		if err := r.done.write(ctx); err != nil {
			return err
		}
	}
	if err := r.applyLocks(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	if err := r.writeSuperblocks(ctx); err != nil {
		return err
	}
	// Newer parts were uploaded to this cluster while the restore ran or was interrupted.
	before := r.done.Began
	if before.Before(r.m.Ended) {
		before = r.m.Ended
	}
	if err := (upload.Store{Session: r.done.s}).ForgetBefore(ctx, before); err != nil {
		return err
	}
	_, err := r.done.s.Remove(ctx, marker)
	return err
}

// restoring is one run of [Restore].
type restoring struct {
	*cluster
	Options
	dir  string
	m    *archive.Manifest
	done *progress
	// broken holds the names of the file systems that lack an object. They get no superblock.
	broken sync.Map
}

// begin loads the progress of an earlier run. If there is none, the cluster must be empty.
func (r *restoring) begin(ctx context.Context, s *client.Session) (err error) {
	if err := volume.CheckFormat2(r.client); err != nil && r.m.HasFormat2() {
		return fmt.Errorf("the backup cannot be restored: %w", err)
	}
	if r.done, err = readProgress(ctx, s); err != nil {
		return err
	}
	switch {
	case r.done == nil:
	case r.done.Backup != r.m.Backup || len(r.done.Done) != (numFiles(r.m)+7)/8:
		return &foci.Error{Kind: foci.Invalid, Where: r.dir, Msg: "the restore of another backup, " + r.done.Backup.String() + ", has begun in this cluster", Fix: "finish that restore, or create a new cluster"}
	default:
		return nil
	}
	if err := r.requireEmpty(ctx); err != nil {
		return err
	}
	if err := r.requireNoLocks(); err != nil {
		return err
	}
	r.done = &progress{Backup: r.m.Backup, Done: make([]byte, (numFiles(r.m)+7)/8), Began: time.Now(), s: s}
	return nil
}

var errFound = errors.New("there is an object")

// requireEmpty returns an error if the cluster has any object. Deleted objects count, because their
// tombstones would hide the restored versions.
func (r *restoring) requireEmpty(ctx context.Context) error {
	var found foci.ID
	read := r.reader(0)
	err := read.each(ctx, fullRing, false, func(ids []foci.ID) error {
		for _, id := range ids {
			if id != markerID {
				found = id
				return errFound
			}
		}
		return nil
	})
	if !errors.Is(err, errFound) {
		return err
	}
	what := "object or chunk " + found.Short()
	for _, m := range read.owners(found.Prefix()).all {
		q := wire.Pull{Target: wire.Target{Epoch: r.peer.Layout().Epoch, Group: m.Group, Backend: m.Backend}, IDs: []foci.ID{found}, Part: wire.PullAll}
		if got, _, err := ask[wire.Pulled](ctx, read, &q); err == nil && len(got.Logs) == 1 && len(got.Logs[0].Entries) > 0 {
			what = got.Logs[0].Name.String()
		}
	}
	return &foci.Error{Kind: foci.Invalid, Where: r.dir, Msg: "the cluster is not empty: it contains " + what, Fix: "restore into a newly created cluster; a cluster with deleted objects is not empty"}
}

// loadAll loads the files that are not loaded yet.
func (r *restoring) loadAll(ctx context.Context) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(r.Parallel)
	start := func(i int, name string, objects, bytes uint64, load func(context.Context, string) error) {
		if r.done.has(i) {
			r.Progress.Bytes.Add(int64(bytes))
			r.Progress.Objects.Add(int64(objects))
			return
		}
		eg.Go(func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			failed := r.failures.total()
			if err := load(ctx, name); err != nil {
				return r.skipFileSystem(name, err)
			}
			r.Progress.Objects.Add(int64(objects))
			if i < len(r.m.Files) && r.failures.total() > failed { // A resumed run must report the failures again.
				return nil
			}
			return r.done.finish(ctx, i)
		})
	}
	for i := range r.m.Files {
		f := &r.m.Files[i]
		start(i, f.Name, f.Objects, f.Bytes, r.load)
	}
	for i, f := range r.m.FileSystemFiles() {
		start(len(r.m.Files)+i, f.Name, f.Objects, f.Bytes, r.loadFileSystemFile)
	}
	return eg.Wait()
}

// load stores the records of one file.
func (r *restoring) load(ctx context.Context, name string) error {
	from, file, err := archive.Open(r.fs, r.dir, name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	from.Unwrap = r.unwrap(ctx)
	l := newLoader(ctx, r.cluster)
	l.shared = r.m.ObjectModel
	for err == nil {
		rec, next := from.Next(false)
		if errors.Is(next, io.EOF) {
			err = l.completeObject()
			break
		}
		if next != nil { // the archive was intact when it was verified
			err = &foci.Error{Kind: foci.KindOf(next), Where: r.fs.PathJoin(r.dir, name), Msg: "the file was verified but can no longer be read", Err: next}
			break
		}
		if r.isFileSystem(rec.Name.Bucket) { // The bucket was emptied and became a file system during the backup.
			r.done.skipCount()
			continue
		}
		if err = l.store(rec); err == nil {
			r.Progress.Bytes.Add(int64(rec.Length))
		}
	}
	return errors.Join(err, l.wait())
}

// checkCount checks that the cluster has at least as many live objects and chunks as the manifest
// lists.
func (r *restoring) checkCount(ctx context.Context) error {
	var n uint64
	err := r.reader(0).each(ctx, fullRing, true, func(ids []foci.ID) error {
		for _, id := range ids {
			if id != markerID {
				n++
			}
		}
		return nil
	})
	want := r.m.Total.Live + r.m.Total.Chunks - r.m.Total.Shared
	for _, f := range r.m.FileSystemFiles() {
		want += f.Objects
	}
	if err == nil && n < want {
		err = &foci.Error{
			Kind: foci.Internal, Where: r.dir, Msg: fmt.Sprintf("the cluster has %d objects and chunks after the restore, but the backup has %d", n, want),
			Fix: "objects were deleted during the restore: create a new cluster and restore again",
		}
	}
	return err
}
