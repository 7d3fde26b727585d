package backups

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig runs the rounds of a schedule that keeps one backup in a directory. It stands in for the runner and for the store.
type rig struct {
	repo.Store
	t      *testing.T
	client *client.Client
	dir    string
	spec   backupplan.Spec
	memo   json.RawMessage
	lost   bool // lost reports that another node has taken over the job.
	// refused is the part of a name for which Put fails, or nil.
	refused atomic.Pointer[string]
}

var errFull = errors.New("the destination is full")

func newRig(t *testing.T, level feature.Level) *rig {
	t.Parallel()
	c, err := testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(1), Groups: 1, Level: &level})
	must(t, err)
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Addrs, Timeout: 5 * time.Minute})
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(cl.Close(), c.Close())) })
	r := &rig{t: t, client: cl, dir: t.TempDir(), spec: backupplan.Spec{Repository: "dest://far/backups", Keep: schedule.Retention{Last: 1}, VerifyRuns: 1}}
	r.Store = repo.Directory(r.dir)
	r.write("books", "first", "the first object")
	return r
}

func (r *rig) Put(ctx context.Context, name string, data []byte) error {
	if part := r.refused.Load(); part != nil && strings.Contains(name, *part) {
		return errFull
	}
	return r.Store.Put(ctx, name, data)
}

func (r *rig) Memo() json.RawMessage { return r.memo }
func (r *rig) Report(string)         {}

func (r *rig) SaveMemo(_ context.Context, memo json.RawMessage) error {
	if r.lost {
		return errors.New("fenced")
	}
	r.memo = memo
	return nil
}

func (r *rig) write(bucket, key, content string) {
	s := r.client.Session(client.SessionOptions{FileSystem: client.FileSystemAccepted})
	_, err := s.Put(r.t.Context(), foci.Name{Bucket: bucket, Key: key}, strings.NewReader(content), int64(len(content)), client.PutOptions{})
	must(r.t, err)
}

func (r *rig) round() (backupplan.Memo, error) {
	env := runner.Env{Job: job.Job{ID: "id", Interval: time.Hour}, Client: r.client, Log: testcluster.Logger(), Progress: r}
	_, err := runRound(r.t.Context(), env, r.spec, r)
	return backupplan.ParseMemo(r.memo), err
}

func (r *rig) mustRound() backupplan.Memo {
	r.t.Helper()
	m, err := r.round()
	must(r.t, err)
	return m
}

// want checks the IDs of the finished backups, and the number of drafts.
func (r *rig) want(drafts int, ids ...string) {
	r.t.Helper()
	all, err := repo.List(r.t.Context(), r)
	must(r.t, err)
	var got []string
	for _, b := range all {
		if b.Complete {
			got = append(got, b.ID)
		}
	}
	if !slices.Equal(got, ids) || len(all)-len(got) != drafts {
		r.t.Fatalf("the repository has %q and %d drafts, want %q and %d", got, len(all)-len(got), ids, drafts)
	}
}

func (r *rig) verifyNewest() error {
	from, err := backup.OpenRepository(r.t.Context(), r, "")
	must(r.t, err)
	_, err = backup.VerifySource(r.t.Context(), from, backup.Options{})
	return err
}

// damage flips a bit in each pack.
func (r *rig) damage() {
	packs, _ := filepath.Glob(filepath.Join(r.dir, "data", "*", "*.pack"))
	for _, name := range packs {
		b, err := os.ReadFile(name)
		must(r.t, err)
		b[len(b)/2] ^= 1
		must(r.t, os.WriteFile(name, b, 0o600))
	}
}

func TestFailedRoundsRemoveNothing(t *testing.T) {
	r := newRig(t, feature.Newest)
	manual, err := backup.SaveTo(t.Context(), r.client, r, backup.Plan{}, backup.Options{})
	must(t, err)
	good := r.mustRound()
	r.write("books", "second", "the second object")
	r.refused.Store(new(".pack"))
	for range 3 {
		if m, err := r.round(); !errors.Is(err, errFull) || m.Backup != good.Backup {
			t.Fatalf("a round with a full destination returns %+v, %v", m, err)
		}
		r.want(1, manual.Backup, good.Backup)
	}
	r.refused.Store(nil)
	r.want(0, manual.Backup, r.mustRound().Backup)
	must(t, r.verifyNewest())
}

func TestLostJobRemovesNothing(t *testing.T) {
	r := newRig(t, feature.Newest)
	good := r.mustRound()
	r.lost = true
	if _, err := r.round(); err == nil {
		t.Error("the round has succeeded")
	}
	_, err := backup.OpenRepository(t.Context(), r, good.Backup)
	must(t, err)
	r.lost = false
	r.want(0, r.mustRound().Backup)
}

func TestIncompleteBackupsLeaveTheLastGoodBackup(t *testing.T) {
	r := newRig(t, feature.Newest)
	must(t, focifs.Create(t.Context(), r.client, "home", focifs.CreateOptions{}))
	good := r.mustRound()
	r.write("home", fsformat.SuperKey, "not a superblock")
	r.mustRound()
	m := r.mustRound()
	if !strings.Contains(m.Omitted, "file system home") || !m.Complete.Equal(good.Began) {
		t.Errorf("the memo is %+v", m)
	}
	r.want(0, good.Backup, m.Backup)
}

func TestDamageIsNotInherited(t *testing.T) {
	r := newRig(t, feature.Newest)
	r.spec.Keep.Last, r.spec.VerifyRuns = 100, 5
	r.mustRound()
	r.damage()
	var m backupplan.Memo
	for range r.spec.VerifyRuns {
		m = r.mustRound()
	}
	if m.Damaged == 0 || m.DamageFound.IsZero() || m.Error != "" {
		t.Errorf("the memo is %+v", m)
	}
	must(t, r.verifyNewest())
	r.spec.Keep.Last = 1
	m = r.mustRound()
	if r.want(0, m.Backup); m.Damaged != 0 {
		t.Errorf("the damaged backups are gone, but the memo is %+v", m)
	}
}

func TestNothingExpiresWhileDamageCannotBeMarked(t *testing.T) {
	r := newRig(t, feature.Newest)
	first := r.mustRound()
	r.damage()
	r.refused.Store(new("damaged/"))
	second := r.mustRound()
	if r.want(0, first.Backup, second.Backup); !strings.Contains(second.Error, errFull.Error()) {
		t.Errorf("the memo is %+v", second)
	}
	r.refused.Store(nil)
	r.want(0, r.mustRound().Backup)
	must(t, r.verifyNewest())
}

func TestScheduleNeedsLevel4(t *testing.T) {
	r := newRig(t, feature.Recovery)
	admin := Admin{job.Store{Session: r.client.Session(client.SessionOptions{})}}
	if _, err := admin.Add(t.Context(), "daily", time.Hour, r.spec); err == nil || !strings.Contains(err.Error(), "feature level 4") {
		t.Errorf("got %v", err)
	}
}
