package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/sealing"
)

// RestoreFrom loads a backup into a new, empty cluster, whose nodes and groups may differ from
// those of the original. Nothing else may write to the cluster meanwhile. The client needs
// administrator rights and read and write access to all buckets.
//
// RestoreFrom verifies the backup first and stores nothing if the nodes lack a master key that the backup needs.
// Calling RestoreFrom again resumes an interrupted run. It returns when every object, version and chunk is on a quorum
// of its groups. If individual items are damaged in the backup or refused by the cluster, RestoreFrom loads all others and
// returns [ErrIncomplete].
func RestoreFrom(ctx context.Context, c *client.Client, from Source, o Options) (Report, error) {
	r := newRestoring(c, from, o)
	if err := r.begin(ctx, c.Session(client.SessionOptions{Timeout: r.Patience})); err != nil {
		return Report{}, err
	}
	sum := from.report()
	r.Progress.Total.Store(from.verifiedBytes())
	for i, u := range r.units {
		if r.Progress.Total.Add(int64(u.bytes)); r.done.has(i) {
			sum.Kept++
		}
	}
	if r.OldKeys != nil {
		if err := r.OldKeys.Prepare(ctx, r.m.DataKeys); err != nil {
			return Report{}, orCanceled(ctx, err)
		}
	}
	r.reloadMasterKeys(ctx)
	found, err := from.verify(ctx, &r.Options, r.unwrap(ctx), func(i int) bool { return !r.done.has(i) })
	if err != nil {
		return Report{}, err
	}
	r.damaged = found.units
	if err := r.requireDefaultKeys(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if sum.Kept == 0 {
		if err := r.done.write(ctx); err != nil {
			return Report{}, err
		}
	}
	if err := r.restoreRevocations(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := r.holdOwnUsers(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := r.restoreReplicas(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := r.restoreDefaultEncryption(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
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
	if r.failures.total() == 0 && (found.count > 0 || from.checkManifest(ctx) != nil) {
		r.warn("the backup is damaged, but the restore has lost nothing: create a new backup")
	}
	r.warnIfRemoved(ctx)
	sum, err = r.failures.report(sum)
	sum.Warnings = slices.Concat(omissionWarnings(&sum), sum.Warnings, r.accessWarnings(ctx), r.revokeOwnCredential(ctx))
	return sum, err
}

// warnIfRemoved explains the failures of a restore whose backup was removed from its repository while the restore ran.
// The files of such a backup look damaged.
func (r *restoring) warnIfRemoved(ctx context.Context) {
	if _, ok := r.from.(*stored); ok && r.failures.total() > 0 && foci.KindOf(r.from.checkManifest(ctx)) == foci.NotFound {
		r.warn("%s was removed during the restore, so its files are missing: pause the backup schedule, and restore another backup", r.dir)
	}
}

// finish ends a restore whose files are all loaded.
//
// For each open S3 multipart upload, a backup has the records of the parts. It lacks the parts' chunks, because no
// object references those chunks yet. finish removes these records, because completing such an upload would create an
// unreadable object. The removal lowers the number of objects, so a repeated run must not check that number again.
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
	if err := r.replaceLostRestrictions(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	if err := r.restoreExports(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	if err := r.restorePrefixQuotas(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	if err := r.exemptUnencrypted(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	if err := r.restoreDefaults(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	if err := r.beginTrial(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	if err := r.restoreJobs(ctx); err != nil {
		return err
	}
	if err := r.holdJobs(ctx); err != nil {
		return err
	}
	if err := r.done.adoptKeys(ctx); err != nil {
		return err
	}
	if r.OldKeys != nil {
		if err := r.OldKeys.Finish(ctx); err != nil {
			return orCanceled(ctx, err)
		}
	}
	// Newer parts were uploaded to this cluster while the restore ran or was interrupted.
	before := r.done.Began
	if before.Before(r.m.Ended) {
		before = r.m.Ended
	}
	if err := (upload.Store{Session: r.done.s}).ForgetBefore(ctx, before); err != nil {
		return err
	}
	if err := r.noteAncestor(ctx); err != nil {
		return orCanceled(ctx, err)
	}
	_, err := r.done.s.Remove(ctx, marker)
	return err
}

// restoring is one run of [Restore].
type restoring struct {
	*cluster
	Options
	from  Source
	dir   string // dir names the backup in messages.
	m     *archive.Description
	units []unit
	done  *progress
	// damaged holds the units in which the verification has found damage.
	damaged map[int]bool
	// broken holds the names of the file systems that are unusable. They get no superblock.
	broken sync.Map
	// salvaged holds the names of the file systems that have lost objects to damage.
	salvaged sync.Map
	lost     lostSettings
}

func newRestoring(c *client.Client, from Source, o Options) *restoring {
	o = o.defaults()
	return &restoring{cluster: newCluster(c, &o), Options: o, from: from, dir: from.String(), m: from.description(), units: from.units()}
}

// begin loads the progress of an earlier run. If there is none, the cluster must be empty.
func (r *restoring) begin(ctx context.Context, s *client.Session) (err error) {
	if r.done, err = readProgress(ctx, s); err != nil {
		return err
	}
	switch {
	case r.done == nil:
	case r.done.Backup != r.m.Backup || len(r.done.Done) != (len(r.units)+7)/8:
		return &foci.Error{Kind: foci.Invalid, Where: r.dir, Msg: "the restore of another backup, " + r.done.Backup.String() + ", has begun in this cluster", Fix: "finish that restore, or create a new cluster"}
	default:
		return nil
	}
	if err := r.refuseRepetition(ctx, s); err != nil {
		return err
	}
	own, err := ownRecords(ctx, s)
	if err == nil {
		err = r.requireEmpty(ctx, own...)
	}
	if err != nil {
		return err
	}
	if err := r.requireNoLocks(); err != nil {
		return err
	}
	r.done = &progress{Backup: r.m.Backup, Done: make([]byte, (len(r.units)+7)/8), Began: time.Now(), Own: own, s: s}
	return nil
}

var errFound = errors.New("there is an object")

// requireEmpty returns an error if the cluster has any object besides its own records. Deleted objects count, because their
// tombstones would hide the restored versions.
func (r *restoring) requireEmpty(ctx context.Context, own ...string) error {
	allowed := ownIDs(own)
	var found foci.ID
	read := r.reader(0)
	err := read.each(ctx, fullRing, false, func(ids []foci.ID) error {
		for _, id := range ids {
			if !allowed[id] {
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
	return &foci.Error{Kind: foci.Invalid, Where: r.dir, Msg: "the cluster is not empty: it contains " + what, Fix: "restore into a newly created cluster, or restore one bucket with --bucket; deleting the objects does not make a cluster empty"}
}

// loadAll loads the units that are not loaded yet.
func (r *restoring) loadAll(ctx context.Context) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(r.Parallel)
	for i, u := range r.units {
		if r.done.has(i) {
			r.Progress.Bytes.Add(int64(u.bytes))
			r.Progress.Objects.Add(int64(u.objects))
			continue
		}
		eg.Go(func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			failed := r.failures.total()
			if u.fileSystem != "" {
				if err := r.loadFileSystem(ctx, i, u.fileSystem); err != nil {
					return r.skipFileSystem(u.fileSystem, err)
				}
			} else if err := r.load(ctx, i); err != nil {
				return err
			}
			r.Progress.Objects.Add(int64(u.objects))
			if r.damaged[i] || u.fileSystem == "" && r.failures.total() > failed { // A resumed run must report the failures again.
				return nil
			}
			return r.done.finish(ctx, i)
		})
	}
	return eg.Wait()
}

// load stores the records of one unit.
func (r *restoring) load(ctx context.Context, unit int) error {
	l := newLoader(ctx, r.cluster)
	l.shared = r.m.ObjectModel
	var gatewayKeys []byte
	users, g := replacedUsers{}, &gate{restoring: r, loader: l}
	store := func(rec *record.Record) error {
		// A bucket may have been emptied and become a file system during the backup. An old backup may hold running jobs.
		if r.m.FileSystem(rec.Name.Bucket) != nil || rec.Name.Bucket == job.Bucket {
			r.done.skipCount()
			return nil
		}
		if rec.Name.Bucket == reserved.Bucket && slices.Contains(r.done.Own, rec.Name.Key) { // The new cluster's record stays.
			if rec.Name.Key == reserved.GatewayKey && rec.Op.IsBase() {
				gatewayKeys = rec.Payload
			}
			users.note(rec)
			return nil
		}
		r.Progress.Bytes.Add(int64(rec.Length))
		return g.store(ctx, rec)
	}
	var err error
	if r.damaged[unit] {
		err = r.salvageUnit(ctx, unit, l, store)
	} else {
		err = r.from.records(ctx, unit, r.unwrap(ctx), store)
	}
	if err == nil {
		err = g.flush(ctx)
	}
	if err == nil {
		err = l.completeObject()
	}
	if err == nil && len(gatewayKeys) > 0 { // The restored secrets need the old keys.
		err = sealing.AddFormer(ctx, r.done.s, gatewayKeys)
	}
	if err == nil {
		err = r.done.adoptUsers(ctx, users)
	}
	return errors.Join(err, l.wait())
}

// checkCount checks that the cluster has at least as many live objects and chunks as the manifest
// lists.
func (r *restoring) checkCount(ctx context.Context) error {
	var n uint64
	own := ownIDs(r.done.Own)
	err := r.reader(0).each(ctx, fullRing, true, func(ids []foci.ID) error {
		for _, id := range ids {
			if !own[id] {
				n++
			}
		}
		return nil
	})
	var want uint64
	for _, u := range r.units {
		want += u.live
	}
	if err == nil && n+uint64(len(r.done.Own)) < want { // Each of the cluster's own records may replace a record of the backup.
		err = &foci.Error{
			Kind: foci.Internal, Where: r.dir, Msg: fmt.Sprintf("the cluster has %d objects and chunks after the restore, but the backup has %d", n, want),
			Fix: "objects were deleted during the restore: create a new cluster and restore again",
		}
	}
	return err
}
