package backups

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
)

const noLoss = `^$`

// newHistory returns a rig with two backups that hold different content, and whose runs verify almost no files.
func newHistory(t *testing.T) (r *rig, older, newer string) {
	r = newRig(t)
	r.spec.Keep.Last, r.spec.VerifyRuns = 100, 1<<30
	older = r.mustRound().Backup
	r.write("books", "first", "other content")
	return r, older, r.mustRound().Backup
}

// lose deletes the matching files, and returns a function that puts them back.
func (r *rig) lose(pattern string) (putBack func()) {
	r.t.Helper()
	names, _ := filepath.Glob(filepath.Join(r.dir, pattern))
	if len(names) == 0 {
		r.t.Fatalf("no file matches %s", pattern)
	}
	aside := r.t.TempDir()
	for _, name := range names {
		must(r.t, os.Rename(name, filepath.Join(aside, filepath.Base(name))))
	}
	return func() {
		for _, name := range names {
			must(r.t, os.Rename(filepath.Join(aside, filepath.Base(name)), name))
		}
	}
}

// wantLoss runs a round, and checks the losses that would still be reported a year later.
func (r *rig) wantLoss(pattern string) {
	r.t.Helper()
	r.mustRound()
	report := backupplan.ReportOf(&job.Status{Job: r.job, State: job.State{Memo: r.memo}}, time.Now().AddDate(1, 0, 0))
	if got := report.Problems[backupplan.Damaged]; !regexp.MustCompile(pattern).MatchString(got) {
		r.t.Fatalf("the report is %q, want %s", got, pattern)
	}
}

func (r *rig) acknowledge() { r.job.Acknowledged = backupplan.ParseMemo(r.memo).DamageFound }

func TestLossIsReportedUntilTheFilesReturn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, older, _ := newHistory(t)
		for _, c := range [][2]string{
			{"data/*/" + older + "*.pack", `^files are missing.*` + older},
			{"data/*/" + older + "*.cat", `^files are missing.*` + older},
			{"backups/" + older + ".json", `^1 backup \(` + older + `\) vanished`},
		} {
			putBack := r.lose(c[0])
			r.wantLoss(c[1])
			r.wantLoss(c[1])
			putBack()
			r.wantLoss(noLoss)
		}
		r.lose("backups/" + older + ".copy")
		r.wantLoss(noLoss)
		_, err := os.Stat(filepath.Join(r.dir, "backups", older+".copy"))
		must(t, err)
	})
}

func TestAcknowledgmentCoversOnlyKnownLosses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, older, _ := newHistory(t)
		r.lose("data/*/" + older + "*.pack")
		r.wantLoss(older)
		r.acknowledge()
		r.wantLoss(noLoss)
		r.lose("data/*/" + older + "*.cat")
		r.wantLoss(older)
		r.spec.Keep.Last = 1
		r.wantLoss(older + `.* that the retention has removed since$`)
		r.acknowledge()
		r.lose("*")
		r.wantLoss(`^1 backup \S+ vanished from the store$`)
		r.acknowledge()
		r.wantLoss(noLoss)
	})
}

func TestBackupWithoutAReadableManifestIsReported(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, older, _ := newHistory(t)
		r.lose("backups/" + older + ".copy")
		must(t, r.Put(t.Context(), "backups/"+older+".json", []byte("noise")))
		r.wantLoss(`damaged in 1 backup \(` + older)
	})
}

// fullStore accepts writes again once a data file has been deleted.
type fullStore struct{ *rig }

func (s fullStore) Delete(ctx context.Context, name string) error {
	if strings.HasPrefix(name, "data/") {
		s.refused.Store(nil)
	}
	return s.rig.Delete(ctx, name)
}

func TestDeliberateRemovalIsNoLoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, _, _ := newHistory(t)
		all, err := repo.List(t.Context(), r)
		must(t, err)
		r.refused.Store(new(""))
		_, err = repo.Discard(t.Context(), fullStore{r}, all)
		must(t, err)
		r.spec.Keep.Last = 1
		for range 3 {
			r.wantLoss(noLoss)
		}
	})
}

// appendOnlyStore refuses all deletions.
type appendOnlyStore struct{ *rig }

func (appendOnlyStore) Delete(context.Context, string) error { return os.ErrPermission }

func TestRefusedRemovalKeepsTheBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, older, newer := newHistory(t)
		all, err := repo.List(t.Context(), r)
		must(t, err)
		if _, err := repo.Discard(t.Context(), appendOnlyStore{r}, all); !errors.Is(err, os.ErrPermission) {
			t.Fatal(err)
		}
		r.want(0, older, newer)
		r.lose("backups/" + older + ".json")
		r.wantLoss(older + `\) vanished`)
	})
}

func TestVersionedStoreCanUndoARemoval(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, older, newer := newHistory(t)
		all, err := repo.List(t.Context(), r)
		must(t, err)
		undelete := r.lose("backups/" + older + ".*")
		_, err = repo.Discard(t.Context(), r, all[:1])
		must(t, err)
		undelete()
		r.want(0, older, newer)
	})
}

func TestBackupWithAMissingFileDisplacesNoGoodBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, older, newer := newHistory(t)
		r.lose("data/*/" + newer + "*.pack")
		r.spec.Keep.Last = 1
		r.refused.Store(new(".pack"))
		if _, err := r.round(); !errors.Is(err, errFull) {
			t.Fatal(err)
		}
		r.want(1, older, newer)
		r.spec.Keep.Last = 2
		r.refused.Store(nil)
		r.want(0, older, newer, r.mustRound().Backup)
	})
}
