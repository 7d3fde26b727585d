package repo

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/schedule"
)

// Remove removes a complete or unfinished backup. [Collect] frees its space. If the backup is running, it fails at
// its next checkpoint.
func Remove(ctx context.Context, s Store, id string) error {
	if !rootName.MatchString(rootPath(id, draftSuffix)) {
		return noBackup(s, id)
	}
	unfinished, err := exists(ctx, s, id, draftSuffix)
	if unfinished {
		// A key pair that may not delete leaves the draft beside the manifest. The marker would hide that complete backup.
		var complete bool
		complete, err = exists(ctx, s, id, completeSuffix)
		unfinished = !complete && err == nil
	}
	if err != nil {
		return err
	}
	return remove(ctx, s, id, unfinished)
}

func remove(ctx context.Context, s Store, id string, isUnfinished bool) error {
	if isUnfinished {
		if err := s.Put(ctx, rootPath(id, removedSuffix), []byte("This backup was removed before it was complete.\n")); err != nil {
			return err
		}
	}
	return deleteRoots(ctx, s, id)
}

// goneSuffix is the suffix of the marker that [Discard] leaves. The marker does not invalidate a manifest, so that an operator
// can still recover the backup from a store with versioning.
const goneSuffix = ".gone"

func markRemoved(ctx context.Context, s Store, id string) error {
	return s.Put(ctx, rootPath(id, goneSuffix), []byte("An operator has removed this backup.\n"))
}

// Discard removes backups at an operator's request, even if they have a [Lease], and frees their space. It leaves a
// marker for each backup. Without the marker, the cluster would report the backup as lost.
//
// A full store refuses all markers until space has been freed, so Discard then writes them last. A process that is still
// writing an unfinished backup can commit in between, but the late marker cancels that backup too.
func Discard(ctx context.Context, s Store, backups []Backup) (Freed, error) {
	var unmarked []Backup
	for _, b := range backups {
		if len(unmarked) == 0 && Remove(ctx, s, b.ID) == nil && markRemoved(ctx, s, b.ID) == nil {
			continue
		}
		if err := deleteRoots(ctx, s, b.ID); err != nil {
			return Freed{}, err
		}
		unmarked = append(unmarked, b)
	}
	if err := endLeases(ctx, s, backups); err != nil {
		return Freed{}, err
	}
	freed, err := Collect(ctx, s)
	for _, b := range unmarked {
		if failed := cmp.Or(remove(ctx, s, b.ID, !b.Complete), markRemoved(ctx, s, b.ID)); failed != nil {
			return freed, cmp.Or[error](err, &foci.Error{
				Kind: foci.KindOf(failed), Where: s.String(), Msg: "the backups are removed, but their removal cannot be recorded", Err: failed,
				Fix: "when foci doctor reports them as vanished, follow its advice to accept the loss",
			})
		}
	}
	return freed, err
}

// IsMarkedRemoved reports whether a backup has the marker of a deliberate removal; see [Discard].
func IsMarkedRemoved(ctx context.Context, s Store, id string) (bool, error) {
	return exists(ctx, s, id, goneSuffix)
}

func deleteRoots(ctx context.Context, s Store, id string) error {
	for _, suffix := range []string{copySuffix, draftSuffix, completeSuffix} {
		if err := s.Delete(ctx, rootPath(id, suffix)); err != nil {
			return err
		}
	}
	return nil
}

// Policy selects old backups. It applies to each series separately, and always keeps the newest complete backup of a
// series. If several fields are set, a backup must meet all conditions. A backup that is [Backup.Marked] or
// [Manifest.Incomplete] does not replace an older backup that may hold the last copy of the missing data.
type Policy struct {
	Keep      int           // Keep, if positive, is the number of complete backups to keep. The older backups are selected.
	OlderThan time.Duration // OlderThan, if positive, selects the backups that began more than this duration ago.
	// Retention, unless it is zero, selects the backups that none of its rules keeps.
	Retention schedule.Retention
}

// abandonedAfter is the time without a checkpoint after which a policy treats an unfinished backup as interrupted.
const abandonedAfter = 20 * CheckpointInterval

// Select returns the IDs of the backups to remove from a result of [List]. Every policy also selects the interrupted
// backups that a newer complete backup has replaced.
func (p Policy) Select(all []Backup, now time.Time) (ids []string) {
	for i, b := range all {
		if b.Manifest == nil {
			continue
		}
		newer := 0
		for _, later := range all[i+1:] {
			if later.Complete && later.Manifest != nil && !later.Marked && later.Manifest.replaces(b.Manifest) {
				newer++
			}
		}
		old := p != Policy{} && newer >= p.Keep && (p.OlderThan <= 0 || now.Sub(b.Manifest.Began) > p.OlderThan)
		if old && p.Retention != (schedule.Retention{}) {
			old = !isRetained(all, i, p.Retention, (*Manifest).replaces)
		}
		if !b.Complete {
			old = now.Sub(b.Manifest.Ended) > abandonedAfter
		}
		if old && newer > 0 {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// Freed counts the files that [Collect] has deleted.
type Freed struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
}

// deletesAtOnce is how many files are deleted concurrently.
const deletesAtOnce = 16

// Collect deletes the data files that no backup needs, and their markers. It may run at the same time as any other
// operation, and may be interrupted at any point. It stops if a manifest or a catalog is damaged, because any file
// could belong to the damaged backup. It deletes nothing while a removed backup has a [Lease].
func Collect(ctx context.Context, s Store) (Freed, error) {
	if isRead, err := hasOrphanedLease(ctx, s); isRead || err != nil {
		return Freed{}, err
	}
	c := collector{store: s, roots: map[root]*Manifest{}, files: map[string]int64{}}
	if err := c.collect(ctx, dataDir); err != nil {
		return c.freed, err
	}
	freed := c.freed // The markers are too small to be worth reporting.
	return freed, c.collect(ctx, damageMarkersDir)
}

// collect sweeps the directory of each part. The top argument is their parent directory: either that of the data files,
// or that of their damage markers.
func (c *collector) collect(ctx context.Context, top string) error {
	err := c.store.List(ctx, top, func(name string, size int64) error {
		if dir := path.Dir(name); dir != c.dir {
			if err := c.sweep(ctx); err != nil {
				return err
			}
			c.dir = dir
		}
		if path.Dir(c.dir) == top && dataName.MatchString(path.Base(name)) {
			c.files[path.Base(name)] = size
		}
		return nil
	})
	if err == nil {
		err = c.sweep(ctx)
	}
	return err
}

// collector collects the garbage of one directory after the other.
type collector struct {
	store Store
	roots map[root]*Manifest
	freed Freed

	dir   string
	files map[string]int64 // files holds the sizes of the files in dir that may be garbage.
}

// readRoots reads the roots until two consecutive listings are equal. The second listing is needed because a local
// directory is not read in ascending order.
func (c *collector) readRoots(ctx context.Context) ([]root, error) {
	var previous []root
	for attempt, complete := 0, false; attempt < maxAttempts; attempt++ {
		roots, err := listRoots(ctx, c.store)
		if err != nil || complete && slices.Equal(roots, previous) {
			return roots, err
		}
		previous, complete = roots, true
		for _, r := range roots {
			if c.roots[r] != nil { // Do not read a root again. An earlier version of a draft protects at least the same files.
				continue
			}
			if c.roots[r], _, err = r.read(ctx, c.store); isMissing(err) {
				complete = false
			} else if err != nil {
				return nil, refuseCollection(r, err)
			}
		}
	}
	return nil, errChanging(c.store)
}

func refuseCollection(r root, err error) error {
	if !IsDamage(err) {
		return err
	}
	return &foci.Error{
		Kind: foci.Corrupt, Where: "backup " + r.id, Msg: "its list of files cannot be read, so no more space is freed", Err: foci.Errorf(foci.Corrupt, "%v", err),
		Fix: "run the command again; if the error remains, remove this backup with foci backups rm",
	}
}

// sweep deletes the listed files of the directory that no root needs.
func (c *collector) sweep(ctx context.Context) error {
	if len(c.files) == 0 {
		return nil
	}
	defer clear(c.files)
	roots, err := c.readRoots(ctx)
	if err != nil {
		return err
	}
	read := map[string]bool{}
	for _, r := range roots {
		if err := c.mark(ctx, r, read); err != nil {
			return refuseCollection(r, err)
		}
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(deletesAtOnce)
	for name, size := range c.files {
		eg.Go(func() error { return c.store.Delete(ctx, c.dir+"/"+name) })
		c.freed.Files, c.freed.Bytes = c.freed.Files+1, c.freed.Bytes+size
	}
	return eg.Wait()
}

// mark removes a root's files from c.files. The read argument holds the layers whose packs are already marked.
func (c *collector) mark(ctx context.Context, r root, read map[string]bool) error {
	if r.draft {
		maps.DeleteFunc(c.files, func(name string, _ int64) bool { return name[:len(r.id)] == r.id })
	}
	for p := range c.roots[r].AllParts() {
		if p.Dir != path.Base(c.dir) || len(p.Layers) == 0 {
			continue
		}
		for _, l := range p.Layers {
			delete(c.files, l.Name)
		}
		top := p.Layers[len(p.Layers)-1]
		if read[top.Name] {
			continue
		}
		l, err := readLayer(ctx, c.store, &p, top)
		if err != nil {
			return err
		}
		for _, pack := range l.packs {
			delete(c.files, pack.name)
		}
		read[top.Name] = true
	}
	return nil
}
