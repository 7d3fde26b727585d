package backups

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/errno"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// smallDisk refuses a file that does not fit. It then refuses all files until a data file is deleted, as if other
// programs had used the remaining space.
type smallDisk struct {
	repo.Store
	t        *testing.T
	capacity int64

	mu     sync.Mutex
	isFull bool
}

func usedBytes(t *testing.T, s repo.Store) (used int64) {
	must(t, s.List(t.Context(), "", func(_ string, size int64) error {
		used += size
		return nil
	}))
	return used
}

func (d *smallDisk) Put(ctx context.Context, name string, data []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isFull = d.isFull || usedBytes(d.t, d.Store)+int64(len(data)) > d.capacity
	if d.isFull {
		return errno.DiskFull
	}
	return d.Store.Put(ctx, name, data)
}

func (d *smallDisk) Delete(ctx context.Context, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isFull = d.isFull && !strings.HasPrefix(name, "data/")
	return d.Store.Delete(ctx, name)
}

func (r *rig) manualRound(s repo.Store, p backup.Plan) (backup.Report, error) {
	bubble.Sleep(repo.CheckpointInterval)
	run := &round{
		client: r.client, log: testcluster.Logger(), place: &place.Place{Store: s}, store: &watchedStore{Store: s}, plan: p, runs: 1,
		save: func(context.Context, *backupplan.Memo) error { return nil },
	}
	err := run.run(r.t.Context())
	return run.saved, err
}

// fillTarget makes a backup, and then a full backup that does not fit.
func fillTarget(t *testing.T) (*rig, *smallDisk) {
	r := newRig(t)
	for _, key := range strings.Fields("a b c d e f g h i j k l m n o p") {
		r.write("books", key, strings.Repeat(key, 50<<10))
	}
	r.mustRound()
	disk := &smallDisk{Store: r, t: t, capacity: usedBytes(t, r) * 3 / 2}
	if _, err := r.manualRound(disk, backup.Plan{Full: true}); err == nil {
		t.Fatal("the full backup fits")
	}
	return r, disk
}

func TestFullTargetHasAWayOut(t *testing.T) {
	for name, escape := range map[string]func(*rig, *smallDisk) error{
		"a manual run": func(r *rig, disk *smallDisk) error {
			_, err := r.manualRound(disk, backup.Plan{})
			return err
		},
		"a scheduled run": func(r *rig, disk *smallDisk) error {
			bubble.Sleep(repo.CheckpointInterval)
			_, err := runRound(r.t.Context(), runner.Env{Job: r.job, Client: r.client, Log: testcluster.Logger(), Progress: r}, r.spec, &place.Place{Store: disk})
			return err
		},
		"the removal of the unfinished backup": func(r *rig, disk *smallDisk) error {
			all, err := repo.List(r.t.Context(), disk)
			must(r.t, err)
			_, err = repo.Discard(r.t.Context(), disk, all[1:])
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r, disk := fillTarget(t)
				must(t, escape(r, disk))
				must(t, r.verifyNewest())
				markers, _ := filepath.Glob(filepath.Join(r.dir, "backups", "*.removed"))
				if used := usedBytes(t, r); used > disk.capacity*3/4 || len(markers) == 0 {
					t.Errorf("the repository has %d of %d bytes, and the markers %q", used, disk.capacity, markers)
				}
			})
		})
	}
}

func TestFoldersOfANASAreIgnored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.mustRound()
		var foreign []string
		must(t, filepath.WalkDir(r.dir, func(path string, e fs.DirEntry, err error) error {
			if dir, name := filepath.Split(path); err == nil && !e.IsDir() {
				foreign = append(foreign, dir+".AppleDouble/"+name, dir+"@eaDir/"+name+"/thumb", dir+"._"+name, dir+"recycled/"+name)
			}
			return err
		}))
		for _, path := range foreign {
			must(t, os.MkdirAll(filepath.Dir(path), 0o700))
			must(t, os.WriteFile(path, []byte("metadata"), 0o600))
		}
		saved, err := r.manualRound(r, backup.Plan{})
		must(t, err)
		if len(saved.Warnings) > 0 || saved.Written > 0 {
			t.Errorf("an unchanged cluster adds %d bytes, with the warnings %q", saved.Written, saved.Warnings)
		}
		r.write("books", "first", "the second version")
		if m := r.mustRound(); m.Damaged > 0 || m.Error != "" {
			t.Errorf("the state is %+v", m)
		}
		for _, path := range foreign {
			_, err := os.Stat(path)
			must(t, err)
		}
	})
}
