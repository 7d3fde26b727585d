package backup

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// flipStored flips a bit in every occurrence of a text in the segments of running nodes.
func flipStored(t *testing.T, text string, dirs ...string) {
	t.Helper()
	found := false
	for _, dir := range dirs {
		must(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".seg") {
				return nil // A node may have removed a file of its index.
			}
			content := string(check[[]byte](t)(os.ReadFile(path)))
			f := check[*os.File](t)(os.OpenFile(path, os.O_WRONLY, 0))
			for at := strings.LastIndex(content, text); at >= 0; at = strings.LastIndex(content[:at], text) {
				check[int](t)(f.WriteAt([]byte{text[0] ^ 1}, int64(at)))
				found = true
			}
			return f.Close()
		}))
	}
	if !found {
		t.Fatalf("no segment contains %q", text)
	}
}

var doomedContent = string(random(100<<10, 1)) + doomed

// startWithLosses starts a cluster in which each object has lost a different part of its log.
func startWithLosses(t *testing.T) *client.Client {
	t.Helper()
	cluster, from := start(t, 1)
	ctx, s := t.Context(), from.Session(client.SessionOptions{})
	must(t, from.CreateBucket(ctx, "films", client.BucketOptions{}))
	must(t, from.SetBucket(ctx, "films", client.BucketSettings{Versioning: client.VersioningEnabled}))
	for n, contents := range map[foci.Name][]string{
		key("intact"):      {"old", "intact"},
		key("replaced"):    {"old", doomedContent},
		key("history"):     {doomedContent, "new"},
		key("appended"):    {"old"},
		key("large"):       {"old", string(random(foci.MaxPayload, 1)) + doomedContent},
		key(doomed):        {"the name is damaged"},
		film("noncurrent"): {doomedContent, "new"},
		film("current"):    {"old", doomedContent},
	} {
		for _, content := range contents {
			put(t, s, n, []byte(content))
		}
	}
	for _, content := range []string{doomedContent, "tail"} {
		check[client.Result](t)(s.Append(ctx, key("appended"), strings.NewReader(content), int64(len(content))))
	}
	flipStored(t, doomed, cluster.Dir(0))
	return from
}

// No object may come back with outdated or partial content.
func TestBackupContinuesAfterLostObjects(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, from := t.Context(), startWithLosses(t)
		lostBooks := []string{"books/replaced", "books/appended", "books/large", "books/" + doomed}
		lostFilms := []string{"films/noncurrent", "films/current"}
		lost := slices.Concat(lostBooks, lostFilms)

		store := repo.Directory(t.TempDir())
		for _, kind := range []string{"full", "incremental"} {
			r, err := SaveTo(ctx, from, store, Plan{}, Options{})
			wantLosses(t, kind, r.Failures, err, lost...)
			if !r.Incomplete || len(r.Omitted) != len(lost) {
				t.Errorf("the %s backup has the omissions %q", kind, r.Omitted)
			}
		}
		wantContent := func(s *client.Session, books, films string) {
			t.Helper()
			if got := stateOf(t, s, books).content; !maps.Equal(got, map[string]string{"intact": "intact", "history": "new"}) {
				t.Errorf("bucket %s has %.20q", books, got)
			}
			if got := stateOf(t, s, films).content; !maps.Equal(got, map[string]string{"noncurrent": "new"}) {
				t.Errorf("bucket %s has %.20q", films, got)
			}
			if got := versionsOf(t, s, films); len(got) != 3 {
				t.Errorf("bucket %s has the versions %q, want two versions and a delete marker", films, got)
			}
		}
		source := open(t, store, "")
		_, to := start(t, 1)
		if r := check[Report](t)(RestoreFrom(ctx, to, source, Options{})); len(r.Warnings) != len(lost) {
			t.Errorf("the restore has the warnings %q", r.Warnings)
		}
		restored := to.Session(client.SessionOptions{})
		wantContent(restored, "books", "films")
		for bucket, lost := range map[string][]string{"books": lostBooks, "films": lostFilms} {
			r, err := RestorePart(ctx, to, source, Request{Selection: Selection{Bucket: bucket}, ToBucket: bucket + "-copy"}, Options{})
			wantLosses(t, bucket, r.Failures, err, lost...)
		}
		wantContent(restored, "books-copy", "films-copy")
	})
}

func TestLastCopyOfALostObjectNeverExpires(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, c := start(t, 1)
		ctx, s, store := t.Context(), c.Session(client.SessionOptions{}), repo.Directory(t.TempDir())
		var ids []string
		backUp := func(want error) {
			t.Helper()
			r, err := SaveTo(ctx, c, store, Plan{Full: true, Schedule: "daily"}, Options{})
			if !errors.Is(err, want) {
				t.Fatalf("backup %d returned %v, want %v", len(ids), err, want)
			}
			ids = append(ids, r.Backup)
		}
		wantExpired := func(want ...string) {
			t.Helper()
			scheduled := repo.Expired(check[[]repo.Backup](t)(repo.List(ctx, store)), "daily", schedule.Retention{Last: 1})
			if pruned := selected(t, store, repo.Policy{Keep: 1}); !slices.Equal(scheduled, want) || !slices.Equal(pruned, want) {
				t.Errorf("of %q, the schedule removes %q and a prune removes %q, want %q", ids, scheduled, pruned, want)
			}
		}
		put(t, s, key("first"), []byte(doomedContent))
		backUp(nil)
		flipStored(t, doomed, cluster.Dir(0))
		backUp(ErrIncomplete)
		put(t, s, key("second"), []byte(doomedContent))
		backUp(ErrIncomplete)
		wantExpired(ids[1])
		flipStored(t, doomed, cluster.Dir(0))
		backUp(ErrIncomplete)
		wantExpired(ids[1]) // The third backup has the last copy of the second object.

		put(t, s, key("first"), []byte("restored"))
		check[foci.Version](t)(s.Remove(ctx, key("second")))
		backUp(nil)
		wantExpired(ids[:4]...)
	})
}

func TestOutageIsNotALoss(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, c := start(t, 3)
		ctx, s := t.Context(), c.Session(client.SessionOptions{Ack: foci.All})
		put(t, s, key("a"), []byte(doomedContent))
		must(t, cluster.Stop(2))
		flipStored(t, doomed, cluster.Dir(0), cluster.Dir(1))
		if _, err := Save(ctx, c, t.TempDir(), Options{Patience: time.Second}); err == nil || errors.Is(err, ErrIncomplete) {
			t.Fatalf("without the only intact replica, the backup returned %v", err)
		}
		must(t, cluster.Start(2))
		check[Report](t)(Save(ctx, c, t.TempDir(), Options{}))
	})
}

func TestLostBlockSparesTheOtherFiles(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, c := start(t, 1)
		must(t, volume.Create(t.Context(), c, "home", volume.CreateOptions{Mode: 0o777}))
		files := mountHome(t, c)
		writeBlocks(t, files)
		must(t, errors.Join(files.WriteFile("lost", bytes.Repeat([]byte(doomedContent), 10), 0o644), files.Sync()))
		flipStored(t, doomed, cluster.Dir(0))
		dir := t.TempDir()
		r, err := Save(t.Context(), c, dir, Options{})
		wantLosses(t, "backup", r.Failures, err, "object home/")
		_, to := start(t, 1)
		check[Report](t)(Restore(t.Context(), to, dir, Options{}))
		checkBlocks(t, mountHome(t, to), 0)
	})
}

func TestCodedObjectIsLostWithTooFewShards(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, c := start(t, 3)
		ctx := t.Context()
		must(t, c.CreateBucket(ctx, "books", client.BucketOptions{Erasure: "2+1", ErasureMinSize: 32 << 10, AcceptLowerRedundancy: true}))
		const first, second = "<first shard>", "<second shard>"
		put(t, c.Session(client.SessionOptions{Ack: foci.All}), key("coded"), []byte(first+string(random(200<<10, 1))+second))
		flipStored(t, first, cluster.Dir(0), cluster.Dir(1), cluster.Dir(2))
		flipStored(t, second, cluster.Dir(0), cluster.Dir(1), cluster.Dir(2))
		r, err := Save(ctx, c, t.TempDir(), Options{})
		wantLosses(t, "backup", r.Failures, err, "books/coded")
	})
}

// A restore does not replace a version that the cluster lists, so the lost version must be deleted first.
func TestLostVersionIsRestoredAfterItsDeletion(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, c := start(t, 1)
		ctx, s, earlier := t.Context(), c.Session(client.SessionOptions{}), t.TempDir()
		must(t, c.CreateBucket(ctx, "films", client.BucketOptions{}))
		must(t, c.SetBucket(ctx, "films", client.BucketSettings{Versioning: client.VersioningEnabled}))
		put(t, s, film("a"), []byte("old"))
		put(t, s, film("a"), []byte(doomedContent))
		lost := check[client.Info](t)(s.Stat(ctx, film("a"))).VersionID
		check[Report](t)(Save(ctx, c, earlier, Options{}))
		flipStored(t, doomed, cluster.Dir(0))
		r, err := Save(ctx, c, t.TempDir(), Options{})
		wantLosses(t, "backup", r.Failures, err, "films/a")

		source := open(t, repo.Directory(earlier), "")
		check[client.ObjectVersion](t)(s.DeleteVersion(ctx, film("a"), lost))
		check[PartReport](t)(RestorePart(ctx, c, source, Request{Selection: Selection{Bucket: "films", Key: "a"}}, Options{}))
		later := t.TempDir()
		check[Report](t)(Save(ctx, c, later, Options{}))
		_, to := start(t, 1)
		check[Report](t)(Restore(ctx, to, later, Options{}))
		if got := stateOf(t, to.Session(client.SessionOptions{}), "films").content["a"]; got != doomedContent {
			t.Errorf("the later backup has the content %.20q", got)
		}
	})
}

func TestOverwriteReplacesLostContent(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, c := start(t, 3)
		ctx, s, dir := t.Context(), c.Session(client.SessionOptions{Ack: foci.All}), t.TempDir()
		must(t, c.CreateBucket(ctx, "films", client.BucketOptions{}))
		must(t, c.SetBucket(ctx, "films", client.BucketSettings{Versioning: client.VersioningEnabled}))
		names := []foci.Name{key("a"), key(doomed), film("a")} // The second object also loses its manifest record.
		for _, n := range names {
			put(t, s, n, []byte(doomedContent))
		}
		check[Report](t)(Save(ctx, c, dir, Options{}))
		flipStored(t, doomed, cluster.Dir(0), cluster.Dir(1), cluster.Dir(2))
		source := open(t, repo.Directory(dir), "")
		for _, n := range names {
			r, err := RestorePart(ctx, c, source, Request{Selection: Selection{Bucket: n.Bucket, Key: n.Key}, Overwrite: true}, Options{})
			if err != nil || r.Restored != 1 {
				t.Fatalf("the restore of %v returned %+v, %v", n, r, err)
			}
			content := check[*client.Reader](t)(s.Get(ctx, n, client.GetOptions{}))
			got, err := io.ReadAll(content)
			if err := errors.Join(err, content.Close()); err != nil || string(got) != doomedContent {
				t.Errorf("%v has the content %.20q, %v", n, got, err)
			}
		}
	})
}

// The first bucket fills the list of losses, so the manifest does not name the lost object of the second bucket.
func TestRestoreReportsUnlistedLosses(t *testing.T) {
	t.Parallel()
	var c cluster
	for i := range maxListedLosses {
		c.losses.add(key("%d", i), foci.Version{})
	}
	c.losses.add(film("unlisted"), foci.Version{})
	c.omitLosses()
	for s, want := range map[Selection]bool{{Bucket: "films"}: true, {Bucket: "films", Key: "unlisted"}: true, {Bucket: "film"}: false} {
		if got := slices.ContainsFunc(c.omissions, func(o archive.Omission) bool { return s.describesLoss(o) }); got != want {
			t.Errorf("a restore of %+v reports a loss: %v, want %v", s, got, want)
		}
	}
}
