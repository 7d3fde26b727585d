package fsrestore

import (
	"context"
	"fmt"
	"path"

	"github.com/foci-store/foci/internal/core/mount"
)

// Surplus lists the names below the target path that the source lacks.
type Surplus struct {
	Names, Bytes int64
	entries      []surplusEntry
}

// surplusEntry is a surplus name, or a directory that has surplus names below it.
type surplusEntry struct {
	name        string
	ino         mount.Ino
	mode        uint32
	size        int64
	mtime       mount.Timestamp
	isSurplus   bool
	descendants []surplusEntry
}

// FindSurplus compares the directories, and changes nothing. It fails with [ErrDamaged] if it cannot read a saved
// directory, because all files in the target's directory would then look like surplus.
func (r *Restore) FindSurplus(ctx context.Context) (s *Surplus, err error) {
	s = new(Surplus)
	if len(r.found) > len(r.names) && r.top().Ino.IsDir() && r.found[len(r.names)].Ino.IsDir() {
		s.entries, err = r.findSurplus(ctx, s, r.top().Ino, r.found[len(r.names)].Ino, r.ToPath)
	}
	return s, err
}

// findSurplus compares a directory with its saved version. If the saved argument is 0, all entries are surplus.
func (r *Restore) findSurplus(ctx context.Context, s *Surplus, saved, dir mount.Ino, dirPath string) (list []surplusEntry, err error) {
	savedEntries := map[string]mount.Ino{}
	if saved != 0 {
		for e, err := range r.from.entries(ctx, saved, false) {
			if err != nil {
				return nil, fmt.Errorf("%.200q: %w", dirPath, err)
			}
			savedEntries[e.Name] = e.Ino
		}
	}
	for e, err := range r.to.entries(ctx, dir, false) {
		if err != nil {
			return nil, fmt.Errorf("list %.200q: %w", dirPath, err)
		}
		counterpart, isSaved := savedEntries[e.Name]
		if isSaved && (!counterpart.IsDir() || !e.Ino.IsDir()) {
			continue
		}
		a, err := r.to.lookup(ctx, dir, e.Name)
		if err != nil {
			return nil, fmt.Errorf("%.200q: %w", path.Join(dirPath, e.Name), err)
		}
		if a.Ino != e.Ino { // A user has just removed or replaced the name.
			continue
		}
		entry := surplusEntry{name: e.Name, ino: a.Ino, mode: a.Mode, size: a.Size, mtime: a.Mtime, isSurplus: !isSaved}
		if a.Ino.IsDir() {
			if entry.descendants, err = r.findSurplus(ctx, s, counterpart, a.Ino, path.Join(dirPath, e.Name)); err != nil {
				return nil, err
			}
		}
		if entry.isSurplus {
			s.Names, s.Bytes = s.Names+1, s.Bytes+sizeOf(&a)
		}
		if entry.isSurplus || len(entry.descendants) > 0 {
			list = append(list, entry)
		}
	}
	return list, nil
}

// DeleteSurplus deletes the listed names, except for the files that have been written, moved or replaced since they were listed.
// It returns when the deletions are durable.
func (r *Restore) DeleteSurplus(ctx context.Context, s *Surplus) error {
	if len(s.entries) == 0 {
		return nil
	}
	top := r.found[len(r.names)].Ino
	now, err := r.to.descend(ctx, r.names)
	if err != nil {
		return err
	}
	if len(now) != len(r.found) || now[len(r.names)].Ino != top {
		return r.report(item{path: r.ToPath}, Failed, mount.ESTALE)
	}
	if err := r.deleteSurplus(ctx, top, r.ToPath, s.entries); err != nil || r.DryRun {
		return err
	}
	return r.sync(ctx)
}

func (r *Restore) deleteSurplus(ctx context.Context, dir mount.Ino, dirPath string, entries []surplusEntry) error {
	for _, e := range entries {
		it := item{saved: mount.Attr{Ino: e.ino, Mode: e.mode, Size: e.size, Mtime: e.mtime}, dir: dir, name: e.name, path: path.Join(dirPath, e.name)}
		// A directory that has been moved may have left the target path, together with its surplus.
		err := r.requireSame(ctx, dir, e.name, &it.saved)
		if err == nil {
			err = r.deleteSurplus(ctx, e.ino, it.path, e.descendants)
		}
		if err == nil && e.isSurplus && !r.DryRun {
			err = r.remove(ctx, dir, e.name, &it.saved)
		}
		if err == mount.ENOENT || err == nil && !e.isSurplus {
			continue
		}
		if err := r.report(it, Deleted, err); err != nil {
			return err
		}
	}
	return nil
}
