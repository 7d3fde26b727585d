package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// saveTo adds a backup, and returns its report and the number of objects that it has read.
func saveTo(t *testing.T, c *client.Client, s repo.Store, p Plan) (Report, int64) {
	t.Helper()
	o := Options{Progress: new(Progress)}
	return check[Report](t)(SaveTo(t.Context(), c, s, p, o)), o.Progress.Objects.Load()
}

func open(t *testing.T, s repo.Store, id string) Source {
	t.Helper()
	return check[Source](t)(OpenRepository(t.Context(), s, id))
}

// restoreNew restores a backup into a new cluster with one node.
func restoreNew(t *testing.T, s repo.Store, id string) *client.Client {
	t.Helper()
	_, to := start(t, 1)
	check[Report](t)(RestoreFrom(t.Context(), to, open(t, s, id), Options{}))
	return to
}

// startPatientHome is like startHome, with leases that a busy machine cannot let expire.
func startPatientHome(t *testing.T) (*client.Client, *focifs.FS) {
	t.Helper()
	_, c := start(t, 1)
	must(t, volume.Create(t.Context(), c, home, volume.CreateOptions{Grace: time.Millisecond, Mode: 0o777, Quota: &client.Quota{Bytes: homeQuota}}))
	return c, mountHome(t, c)
}

func removeBackup(t *testing.T, s repo.Store, id string) {
	t.Helper()
	must(t, repo.Remove(t.Context(), s, id))
	check[repo.Freed](t)(repo.Collect(t.Context(), s))
}

func setTag(t *testing.T, s *client.Session, n foci.Name, id client.VersionID, tag string) {
	t.Helper()
	check[client.ObjectVersion](t)(s.SetMeta(t.Context(), n, id, func([]byte) ([]byte, error) { return []byte(tag), nil }))
}

// The bucket "many" has enough objects for a comparison of sums.
func TestIncrementalBackupReadsOnlyTheChanges(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, from := start(t, 3)
		ctx, s, store := t.Context(), from.Session(client.SessionOptions{Ack: foci.All}), repo.Directory(t.TempDir())
		many := func(i int) foci.Name { return foci.Name{Bucket: "many", Key: fmt.Sprint(i)} }
		var filling errgroup.Group
		filling.SetLimit(64)
		for i := range numRanges * minCompared * 5 / 4 {
			filling.Go(func() error {
				_, err := s.Put(ctx, many(i), strings.NewReader("content"), 7, client.PutOptions{})
				return err
			})
		}
		must(t, filling.Wait())
		fill(t, s, 20)
		synctest.Wait() // A replica that is behind would cause a second read.
		full, _ := saveTo(t, from, store, Plan{})
		if idle, read := saveTo(t, from, store, Plan{}); read != 0 || idle.Written != 0 || idle.Objects != full.Objects {
			t.Errorf("a backup without changes has read %d objects: %+v", read, idle)
		}

		put(t, s, many(1), []byte("replaced"))
		put(t, s, many(-1), []byte("new"))
		check[foci.Version](t)(s.Remove(ctx, many(2)))
		check[client.Result](t)(s.Append(ctx, key("large"), strings.NewReader("tail"), 4))
		if r, read := saveTo(t, from, store, Plan{}); read != 4 || r.Written > 64<<10 {
			t.Errorf("a backup after 4 changes read %d objects and wrote %d bytes", read, r.Written)
		}

		// Each write misses one group, and then the backup has to do without another group.
		s = from.Session(client.SessionOptions{})
		must(t, cluster.Stop(1))
		put(t, s, many(3), []byte("missed by one group"))
		check[foci.Version](t)(s.Remove(ctx, many(4)))
		must(t, cluster.Start(1))
		must(t, cluster.Stop(2))
		last, _ := saveTo(t, from, store, Plan{})
		removeBackup(t, store, full.Backup)
		to := restoreNew(t, store, last.Backup)
		same(t, "books", from, to)
		for i := -1; i < 6; i++ {
			was, _ := s.Stat(ctx, many(i))
			if is, _ := to.Session(client.SessionOptions{}).Stat(ctx, many(i)); is.Version != was.Version {
				t.Errorf("object %d has version %v, want %v", i, is.Version, was.Version)
			}
		}
	})
}

func TestDifferingSelectsOnlyChangedLeaves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c := start(t, 1)
		ctx, s := t.Context(), c.Session(client.SessionOptions{})
		for i := range minCompared + 1 {
			put(t, s, key("%d", i), nil)
		}
		r := newCluster(c, new(Options{}.defaults())).reader(0)
		var entries []repo.Entry
		for _, o := range check[statePage](t)(r.states(ctx, []ring.TokenRange{fullRing}, foci.ID{})).states {
			entries = append(entries, repo.Entry{Key: repo.KeyOf(o.ID), Sum: o.Sum})
		}
		never := func(*repo.Entry) bool { return false }
		testwait.True(t, time.Minute, "equal sums select nothing", func() bool { return r.differing(ctx, fullRing, entries, never) == nil })
		destroyed := repo.Entry{Key: repo.Key{0xff, 0xff, 0xff, 0xff}, Sum: unknownSum}
		for what, c := range map[string]struct {
			entries []repo.Entry
			due     func(*repo.Entry) bool
			want    repo.Key
		}{
			"new":       {entries[1:], never, entries[0].Key},
			"destroyed": {append(slices.Clone(entries), destroyed), never, destroyed.Key},
			"due":       {entries, func(e *repo.Entry) bool { return e == &entries[7] }, entries[7].Key},
		} {
			got := r.differing(ctx, fullRing, c.entries, c.due)
			if len(got) != 1 || c.want.Prefix() < got[0].First || c.want.Prefix() > got[0].Last || got[0].Last-got[0].First > 1<<54 {
				t.Errorf("a %s object at %x selects %x", what, c.want.Prefix(), got)
			}
		}
	})
}

func TestIncrementalBackupSeesVersionsTagsAndLocks(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := start(t, usualNodes)
		ctx, s, dir := t.Context(), from.Session(client.SessionOptions{BypassGovernance: true}), t.TempDir()
		store, large := repo.Directory(dir), fillLocks(t, from)
		tagged := check[client.Result](t)(s.Put(ctx, key("tagged"), strings.NewReader("1"), 1, client.PutOptions{Meta: client.Meta([]byte(`{"tags":"a=1"}`))}))
		deleted := put(t, s, key("tagged"), []byte("<deleted>"))
		put(t, s, key("tagged"), []byte("current"))
		want := map[string][]string{}
		var first string
		for i, change := range []func(){
			func() {},
			func() {
				setTag(t, s, key("tagged"), tagged.VersionID, `{"tags":"a=2"}`)
				check[client.ObjectVersion](t)(s.DeleteVersion(ctx, key("tagged"), deleted.VersionID))
				put(t, s, key("large"), []byte("a small version above the large one"))
			},
			func() { // Only lock records change.
				must(t, s.SetRetention(ctx, key("large"), large, client.Compliance, time.Now().Add(2*time.Hour)))
				must(t, s.SetLegalHold(ctx, key("null"), client.NullVersion, false))
				must(t, s.SetRetention(ctx, key("tagged"), tagged.VersionID, "", time.Time{}))
			},
		} {
			change()
			r, _ := saveTo(t, from, store, Plan{})
			if want[r.Backup] = append(versionsOf(t, s, "books"), locksOf(t, s)...); i == 0 {
				first = r.Backup
			} else if r.Written > 64<<10 {
				t.Errorf("backup %d wrote %d bytes", i, r.Written)
			}
		}
		removeBackup(t, store, first)
		delete(want, first)
		for id, want := range want {
			to := restoreNew(t, store, id).Session(client.SessionOptions{})
			if got := append(versionsOf(t, to, "books"), locksOf(t, to)...); !slices.Equal(got, want) {
				t.Errorf("backup %s restores\n%q, want\n%q", id, got, want)
			}
		}
		newest := open(t, store, "")
		for i := range newest.units() {
			must(t, newest.records(ctx, i, nil, func(r *record.Record) error {
				if string(r.Payload) == "<deleted>" {
					t.Error("the newest backup has the content of a deleted version")
				}
				return nil
			}))
		}
	})
}

// failingStore fails once it has stored a number of packs.
type failingStore struct {
	repo.Store
	packs atomic.Int64
}

func (s *failingStore) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasSuffix(name, ".pack") && s.packs.Add(-1) < 0 {
		return foci.Errorf(foci.ReadOnly, "the disk is full")
	}
	return s.Store.Put(ctx, name, data)
}

func TestIncrementalBackupResumesAndHeals(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := start(t, 1)
		ctx, s, dir := t.Context(), from.Session(client.SessionOptions{}), t.TempDir()
		for i := range 60 {
			put(t, s, key("%d", i), random(100, uint64(i)))
		}
		store := &failingStore{Store: repo.Directory(dir)}
		store.packs.Store(25)
		if _, err := SaveTo(ctx, from, store, Plan{}, Options{FileBytes: 1, Parallel: 1}); foci.KindOf(err) != foci.ReadOnly {
			t.Fatalf("a backup to a full disk returned %v", err)
		}
		if _, err := OpenRepository(ctx, store, ""); foci.KindOf(err) != foci.NotFound {
			t.Fatalf("an unfinished backup can be opened: %v", err)
		}
		store.packs.Store(1000)
		if _, read := saveTo(t, from, store, Plan{}); read < 35 || read > 50 { // A slow replica causes a second read.
			t.Errorf("the resumed backup read %d objects, want 35", read)
		}
		for _, suffix := range []string{"pack", "cat"} {
			parts := open(t, store, "").(*stored).parts
			p := parts[slices.IndexFunc(parts, func(p repo.Part) bool { return p.Counts.Live > 0 })]
			for _, name := range check[[]string](t)(filepath.Glob(filepath.Join(dir, "data", p.Dir, "*."+suffix))) {
				must(t, os.Remove(name))
			}
			if _, err := VerifySource(ctx, open(t, store, ""), Options{}); foci.KindOf(err) != foci.Corrupt {
				t.Errorf("the verification of a backup without a %s returned %v", suffix, err)
			}
			if r, _ := saveTo(t, from, store, Plan{}); len(r.Warnings) != 1 {
				t.Errorf("the backup after the loss of a %s has the warnings %q", suffix, r.Warnings)
			}
		}
		same(t, "books", from, restoreNew(t, store, ""))
		if r, read := saveTo(t, from, store, Plan{Full: true}); read != 60 || r.Parent != "" || r.Written != r.Size {
			t.Errorf("a full backup read %d objects: %+v", read, r)
		}
	})
}

func TestIncrementalBackupWhileObjectsChange(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, from := start(t, usualNodes)
		slow := dialSlow(t, cluster)
		store := repo.Directory(t.TempDir())
		stop := overwrite(t, from.Session(client.SessionOptions{}))
		for range 2 {
			saveTo(t, slow, store, Plan{})
		}
		stop()
		saveTo(t, from, store, Plan{})
		want, got := stateOf(t, from.Session(client.SessionOptions{}), "busy"), stateOf(t, restoreNew(t, store, "").Session(client.SessionOptions{}), "busy")
		if !maps.Equal(got.content, want.content) {
			t.Error("the backup after the last write has other content than the cluster")
		}
	})
}

func TestRepositoryKeepsSecretsAndSelections(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from, m := startPatientHome(t)
		ctx, s, dir := t.Context(), from.Session(client.SessionOptions{}), t.TempDir()
		store, plan := repo.Directory(dir), Plan{Buckets: []string{home, "books"}}
		must(t, from.SetBucket(ctx, home, client.BucketSettings{Encryption: &namedKey}))
		writeBlocks(t, m)
		must(t, errors.Join(m.WriteFile("<secret> name", bytes.Repeat([]byte("<secret>"), 10_000), 0o644), m.Sync()))
		put(t, s.With(client.SessionOptions{Encryption: defaultKey}), key("hidden"), bytes.Repeat([]byte("<secret>"), 600_000))
		put(t, s, key("plain"), []byte("<plain>"))
		put(t, s, foci.Name{Bucket: "other", Key: "<omitted>"}, []byte("<omitted>"))
		put(t, s, reserved.Name(reserved.Policy, "books"), []byte("<policy>"))
		put(t, s, reserved.Name(reserved.Policy, "other"), []byte("<omitted>"))
		first, _ := saveTo(t, from, store, plan)
		if holds(t, dir, "<secret>") || holds(t, dir, "<omitted>") || !holds(t, dir, "<plain>") || !holds(t, dir, "<policy>") {
			t.Error("the repository has a secret or an unselected object, or lacks a selected object")
		}
		if _, err := SaveTo(ctx, from, store, Plan{Buckets: []string{"missing"}}, Options{}); foci.KindOf(err) != foci.NotFound {
			t.Errorf("the backup of a missing bucket returned %v", err)
		}

		must(t, errors.Join(m.Remove("file0"), m.WriteFile("new", blockContent(99), 0o644), m.Sync()))
		must(t, from.SetBucket(ctx, "books", client.BucketSettings{Encryption: &defaultKey}))
		second, _ := saveTo(t, from, store, plan)
		if second.Parent != first.Backup || second.Written > 40<<10 {
			t.Errorf("the second backup is %+v", second)
		}
		if removeBackup(t, store, first.Backup); holds(t, dir, "<secret>") {
			t.Error("the second backup has a secret")
		}
		to := restoreNew(t, store, "")
		same(t, "books", from, to)
		requireClean(t, to)
		restored := mountHome(t, to)
		checkBlocks(t, restored, 1)
		if got, err := restored.ReadFile("new"); err != nil || !bytes.Equal(got, blockContent(99)) || to.Bucket(home).Encryption != namedKey {
			t.Errorf("the new file has %d bytes: %v", len(got), err)
		}
	})
}

func TestRestoredJobsArePaused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := start(t, 1)
		ctx, s, store := t.Context(), from.Session(client.SessionOptions{}), repo.Directory(t.TempDir())
		definitions := check[[]byte](t)(json.Marshal(map[string][]job.Job{"jobs": {{Name: "photos", Kind: job.Mirror, Bucket: "photos", Destination: "away"}}}))
		put(t, s, job.Definitions, definitions)
		put(t, s, foci.Name{Bucket: job.Bucket, Key: "cursor"}, []byte("<cursor>"))
		saveTo(t, from, store, Plan{})
		source := open(t, store, "")
		_, to := start(t, 1)
		check[Report](t)(RestoreFrom(ctx, to, source, Options{}))
		restored := to.Session(client.SessionOptions{})
		if jobs, err := (job.Store{Session: restored}).List(ctx); err != nil || len(jobs) != 1 || !jobs[0].Paused {
			t.Errorf("%v restores the jobs %+v, %v", source, jobs, err)
		}
		if all := stateOf(t, restored, job.Bucket); len(all.items) != 3 || len(all.history[job.Definitions.Key]) != 1 || len(all.history[ancestorRecord.Key]) != 1 {
			t.Errorf("%v restores more than the paused definitions, the trial and the ancestor: %+v", source, all.history)
		}
	})
}

func TestRestoreKeepsErasureCode(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := startManual(t, 4, 4, nil)
		ctx, store := t.Context(), repo.Directory(t.TempDir())
		coded := client.BucketOptions{Erasure: "2+1", ErasureMinSize: 32 << 10, Groups: []foci.Group{2, 3, 4}, AcceptLowerRedundancy: true}
		must(t, from.CreateBucket(ctx, "books", coded))
		must(t, volume.Create(ctx, from, home, volume.CreateOptions{Erasure: coded.Erasure, Groups: coded.Groups, AcceptLowerRedundancy: true}))
		put(t, from.Session(client.SessionOptions{}), key("large"), random(1<<20, 1))
		saveTo(t, from, store, Plan{})

		_, to := start(t, 3)
		check[Report](t)(RestoreFrom(ctx, to, open(t, store, ""), Options{}))
		same(t, "books", from, to)
		check[PartReport](t)(RestorePart(ctx, to, open(t, store, ""), Request{Selection: Selection{Bucket: "books"}, ToBucket: "copy"}, Options{}))
		for _, name := range []string{"books", "copy", home} {
			if b := to.Bucket(name); b.Erasure == nil || b.Erasure.Code != "2+1" || (b.Erasure.MinSize == coded.ErasureMinSize) == (name == home) {
				t.Errorf("the restored bucket is %+v", b)
			}
		}
		_, small := start(t, 1)
		if r := check[Report](t)(RestoreFrom(ctx, small, open(t, store, ""), Options{})); len(r.Warnings) != 2 || !strings.Contains(r.Warnings[0], "need 3 disks") {
			t.Errorf("a cluster with one disk gives the warnings %q", r.Warnings)
		}
		same(t, "books", from, small)
	})
}

func TestLockSpoolSpills(t *testing.T) {
	s := lockSpool{limit: 100, tails: make([][]byte, 2), spans: make([][]span, 2)}
	defer s.close()
	for i := range 256 {
		must(t, s.add(&savedLock{repo.Key{byte(i)}, foci.Version{Time: int64(i)}, record.Lock{Hold: record.HoldOn}}))
	}
	if locks, err := s.read(1); err != nil || len(locks) != 128 || locks[repo.Key{200}][0].version.Time != 200 || s.file == nil {
		t.Errorf("the second part has the locks of %d objects: %v", len(locks), err)
	}
}

// A backup that lacks a file system must not displace the last backup that has the file system.
func TestIncompleteBackupDisplacesNoBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c := start(t, 1)
		ctx, store := t.Context(), repo.Directory(t.TempDir())
		must(t, volume.Create(ctx, c, home, volume.CreateOptions{}))
		saveTo(t, c, store, Plan{})
		put(t, peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessAccepted}), foci.Name{Bucket: home, Key: fsformat.SuperKey}, []byte("damaged"))
		if _, err := SaveTo(ctx, c, store, Plan{}, Options{}); !errors.Is(err, ErrIncomplete) {
			t.Fatalf("the backup of a damaged file system returned %v", err)
		}
		if ids := (repo.Policy{Keep: 1}).Select(check[[]repo.Backup](t)(repo.List(ctx, store)), time.Now()); len(ids) > 0 {
			t.Errorf("the policy removes %q", ids)
		}
	})
}
