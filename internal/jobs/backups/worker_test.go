package backups

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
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
	job    job.Job
	lost   bool // lost reports that another node has taken over the job.
	// refused, unless it is nil, makes Put fail for the names that contain its text.
	refused atomic.Pointer[string]
}

var errFull = errors.New("the destination is full")

func startCluster(t *testing.T) *client.Client {
	c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Addrs, Network: c.Network})
	must(t, err)
	t.Cleanup(func() { must(t, cl.Close()) })
	return cl
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, client: startCluster(t), dir: t.TempDir(), spec: backupplan.Spec{Repository: "dest://far/backups", Keep: schedule.Retention{Last: 1}, VerifyRuns: 1}}
	r.Store, r.job = repo.Directory(r.dir), job.Job{ID: "id", Interval: time.Hour}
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
	s := peer.With(r.client.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessAccepted})
	_, err := s.Put(r.t.Context(), foci.Name{Bucket: bucket, Key: key}, strings.NewReader(content), int64(len(content)), client.PutOptions{})
	must(r.t, err)
}

func (r *rig) round() (backupplan.Memo, error) {
	time.Sleep(time.Second) // Backups and losses are identified by their times, so each round needs a new time.
	env := runner.Env{Job: r.job, Client: r.client, Log: testcluster.Logger(), Progress: r}
	_, err := runRound(r.t.Context(), env, r.spec, &place.Place{Store: r})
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
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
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
	})
}

func TestLostJobRemovesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		good := r.mustRound()
		r.lost = true
		if _, err := r.round(); err == nil {
			t.Error("the round has succeeded")
		}
		_, err := backup.OpenRepository(t.Context(), r, good.Backup)
		must(t, err)
		r.lost = false
		r.want(0, r.mustRound().Backup)
	})
}

func TestIncompleteBackupsLeaveTheLastGoodBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		must(t, focifs.Create(t.Context(), r.client, "home", focifs.CreateOptions{}))
		good := r.mustRound()
		r.write("home", fsformat.SuperKey, "not a superblock")
		r.mustRound()
		m := r.mustRound()
		if !strings.Contains(m.Omitted, "file system home") || !m.Complete.Equal(good.Began) {
			t.Errorf("the memo is %+v", m)
		}
		r.want(0, good.Backup, m.Backup)
	})
}

func TestDamageIsNotInherited(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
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
	})
}

func TestNothingExpiresWhileDamageCannotBeMarked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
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
	})
}

func TestNoBackupDuringARestore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.write(rights.Restoring.Bucket, rights.Restoring.Key, "{}")
		if _, err := r.round(); foci.KindOf(err) != foci.Busy {
			t.Errorf("got %v, want Busy", err)
		}
		r.want(0)
	})
}

// The backup expires after a restore has opened it.
func TestRestoreOfAnExpiredBackupNamesTheCause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		from, err := backup.OpenRepository(t.Context(), r, r.mustRound().Backup)
		must(t, err)
		_, err = r.client.Session(client.SessionOptions{}).Remove(t.Context(), foci.Name{Bucket: "books", Key: "first"})
		must(t, err)
		r.mustRound()
		report, err := backup.RestorePart(t.Context(), r.client, from, backup.Request{Selection: backup.Selection{Bucket: "books"}}, backup.Options{})
		if err == nil || !strings.Contains(strings.Join(report.Warnings, "\n"), "was removed during the restore") {
			t.Errorf("got %+v, %v", report, err)
		}
	})
}

// An operator defines jobs during a restore. The restore must still bring back the schedule.
func TestRestoreKeepsNewJobs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, ctx := newRig(t), t.Context()
		define := func(c *client.Client, kind job.Kind, names ...string) {
			for _, name := range names {
				_, err := job.Store{Session: c.Session(client.SessionOptions{})}.Create(ctx, job.Job{Name: name, Kind: kind, Destination: "far", Interval: time.Hour}, nil)
				if err != nil {
					t.Error(err)
				}
			}
		}
		define(r.client, job.Backup, "daily", "taken")
		to := startCluster(t)
		s := to.Session(client.SessionOptions{})
		var once wait.Once
		from, err := backup.OpenRepository(ctx, readHook{r, func() {
			if _, err := s.Stat(ctx, rights.Restoring); err == nil {
				once.Do(func() { define(to, job.Alerts, "alerts", "taken") })
			}
		}}, r.mustRound().Backup)
		must(t, err)
		report, err := backup.RestoreFrom(ctx, to, from, backup.Options{})
		must(t, err)
		jobs, err := job.Store{Session: s}.List(ctx)
		must(t, err)
		var got []string
		for _, j := range jobs {
			got = append(got, fmt.Sprintf("%s %s %t", j.Name, j.Kind, j.Paused))
		}
		want := []string{"alerts alerts false", "daily backup true", "taken alerts false"}
		if !slices.Equal(got, want) || !strings.Contains(strings.Join(report.Warnings, "\n"), "job taken") {
			t.Errorf("got the jobs %q and the warnings %q, want %q and a warning", got, report.Warnings, want)
		}
	})
}

// readHook calls a function before each read.
type readHook struct {
	repo.Store
	before func()
}

func (h readHook) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	h.before()
	return h.Store.Get(ctx, name, offset, length)
}

// ownStore stands in for a gateway, which keeps its objects in a cluster.
type ownStore struct {
	repo.Store
	session *client.Session
	at      s3repo.Location
}

func (s ownStore) Put(ctx context.Context, name string, data []byte) error {
	_, err := s.session.Put(ctx, foci.Name{Bucket: s.at.Bucket, Key: s.at.Prefix + name}, bytes.NewReader(data), int64(len(data)), client.PutOptions{})
	return cmp.Or(err, s.Store.Put(ctx, name, data))
}

func TestProbeRefusesTheClusterItself(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		admin := Admin{job.Store{Session: r.client.Session(client.SessionOptions{})}}
		at := s3repo.Location{Destination: "far", Bucket: "books", Prefix: "site/"}
		must(t, admin.probe(t.Context(), r, at))
		if err := admin.probe(t.Context(), ownStore{r, admin.Session, at}, at); err == nil || !strings.Contains(err.Error(), "is in this cluster") {
			t.Errorf("a repository in the cluster gives %v", err)
		}
		must(t, r.client.Close())
		if err := admin.probe(t.Context(), r, at); err == nil || !strings.Contains(err.Error(), "cannot check") {
			t.Errorf("a cluster that cannot be read gives %v", err)
		}
	})
}
