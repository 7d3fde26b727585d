package cli_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func require(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startVideos starts a cluster whose file system home has the directory videos.
func startVideos(t *testing.T, nodes int) *client.Client {
	t.Helper()
	cl := clitest.StartServers(t, nodes).Client()
	clitest.MustRun(t, "fs", "create", "home")
	home, err := focifs.Open(t.Context(), cl, "home", focifs.Options{})
	require(t, err)
	require(t, errors.Join(home.Mkdir("videos", 0o755), home.Close()))
	return cl
}

const addVideos = "fs export add videos home --dir videos --uid 1000 --gid 100"

func TestExportCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startVideos(t, 1).Session(client.SessionOptions{})
		want := func(succeeds bool, pattern, command string) {
			t.Helper()
			clitest.WantOutput(t, succeeds, pattern, strings.Fields(command)...)
		}
		policy := reserved.Name(reserved.Policy, "videos")
		setPolicy := func() {
			_, err := s.Put(t.Context(), policy, strings.NewReader("{}"), 2, client.PutOptions{})
			require(t, err)
		}
		requireNoPolicy := func(when string) {
			if _, err := s.Stat(t.Context(), policy); foci.KindOf(err) != foci.NotFound {
				t.Errorf("the policy %s: %v", when, err)
			}
		}
		_, err := s.RegisterBucket(t.Context(), "empty")
		require(t, err)
		want(false, "no default user or group", "fs export add videos home --uid 0")
		want(false, "does not exist", "fs export add videos home --dir missing --uid 0 --gid 0")
		want(false, "file system", "fs export add videos empty --uid 0 --gid 0")
		want(false, "already exists", "fs export add empty home --uid 0 --gid 0")
		want(false, "already exists", "fs export add home home --uid 0 --gid 0")
		want(false, "no such export", "fs export rm empty")

		setPolicy()
		want(true, "export videos created", addVideos)
		requireNoPolicy("of an earlier bucket")
		want(false, "already exists", addVideos)
		want(true, `videos +home +/videos +1000 +100`, "fs export ls")
		want(true, `videos: home:/videos as user 1000 and group 100`, "fs stat home")
		want(true, `videos .* - +- +none +export`, "bucket ls")
		want(true, `"directory":"/videos"`, "bucket stat videos --json")

		requireRefusals(t, s)
		requireRefusedSettings(t, s)
		want(false, "exported as videos", "fs rm home --yes")
		want(true, "state +ready", "fs stat home")

		setPolicy()
		want(true, "export videos removed", "fs export rm videos")
		requireNoPolicy("of a removed export")
		want(false, "no such bucket", "bucket stat videos")
		setPolicy() // An interrupted removal can leave the policy.
		want(false, "finish it with foci bucket rm videos", "fs export rm videos")
		_, err = s.Put(t.Context(), foci.Name{Bucket: "videos", Key: "a"}, strings.NewReader("x"), 1, client.PutOptions{})
		require(t, err)
		want(false, "already exists", addVideos)
		want(true, "removed", "fs rm home --yes")
	})
}

// requireRefusals checks that nothing takes the export videos for an empty bucket.
func requireRefusals(t *testing.T, s *client.Session) {
	dir := t.TempDir()
	kept := filepath.Join(dir, "kept")
	clitest.WriteFile(t, kept, []byte("kept"))
	for _, command := range []string{
		"get videos/a", "stat videos/a", "ls videos", "ls --versions videos", "history videos/a", "du videos", "rm videos/a", "rm -r --yes videos/",
		"put videos/a " + kept, "sync --delete foci://videos/ " + dir, "sync " + dir + " foci://videos/", "cp -r foci://videos/ " + dir,
		"bucket set videos --versioning enabled", "bucket set videos --quota-bytes 1GiB", "bucket set videos --object-lock --yes",
		"bucket create videos", "bucket rm videos", "fs create videos", "fs rm videos --yes",
	} {
		clitest.WantOutput(t, false, "export of (a )?file system", strings.Fields(command)...)
	}
	clitest.ReadFile(t, kept)
	upload, err := s.Upload(foci.Name{Bucket: "videos", Key: "a"})
	require(t, err)
	if _, err := upload.Part(t.Context(), 1, strings.NewReader("part"), 4); !errors.Is(err, foci.ErrFileSystem) { // Only the nodes check chunks.
		t.Errorf("a part of an upload: %v", err)
	}
	if _, err := s.Changes(t.Context(), "videos", client.ChangeOptions{}); !errors.Is(err, foci.ErrFileSystem) {
		t.Errorf("the change feed of an export: %v", err)
	}
	_, _, err = mirror.Admin{Client: s.Client()}.Add(t.Context(), mirror.Definition{Name: "copy", Bucket: "videos", Destination: "offsite"})
	if err == nil || !strings.Contains(err.Error(), "mirror the file system home") {
		t.Errorf("a mirror of an export: %v", err)
	}
}

// requireRefusedSettings checks that the export videos accepts no setting that needs objects.
func requireRefusedSettings(t *testing.T, s *client.Session) {
	ctx := t.Context()
	rules, err := bucketadmin.ReadLifecycle(ctx, s, "videos")
	require(t, err)
	require(t, rules.Add(&bucketadmin.Rule{ID: "old", ExpireDays: 1}))
	notify := func([]notification.Rule) ([]notification.Rule, error) {
		return []notification.Rule{{ID: "new", ARN: notification.ARN("hook", "webhook"), Events: []string{notification.AllCreated}}}, nil
	}
	clitest.MustRun(t, "user", "add", "logger", "--rights", "*=rw")
	for what, err := range map[string]error{
		"a lifecycle rule": rules.Save(ctx, s),
		"a notification":   notification.Store{Session: s}.Edit(ctx, "videos", job.Owner{}, notify),
		"a log's target":   accesslog.Set(ctx, s, "empty", accesslog.Setting{TargetBucket: "videos"}, "logger"),
	} {
		if err == nil || !strings.Contains(err.Error(), "export") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Either the put or the export must fail, or the export would hide an acknowledged write.
func TestExportHidesNoWrite(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cl := startVideos(t, 3)
		s := cl.Session(client.SessionOptions{})
		for round := range 4 {
			n := foci.Name{Bucket: fmt.Sprint("race-", round), Key: "object"}
			var written error
			write := func() { _, written = s.Put(t.Context(), n, strings.NewReader("x"), 1, client.PutOptions{}) }
			var writing sync.WaitGroup
			if round == 0 {
				write()
				require(t, written)
			} else {
				writing.Go(write)
			}
			// KeepSettings skips the client's check of the name, so that the nodes must decide.
			added := cl.AddExport(t.Context(), n.Bucket, "home", 0, 0, client.ExportOptions{KeepSettings: true})
			writing.Wait()
			if _, err := s.Stat(t.Context(), n); written == nil && (added == nil || err != nil) {
				t.Errorf("round %d: after a successful put, AddExport returned %v and Stat %v", round, added, err)
			}
		}
	})
}

func TestDeclaredExport(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		startVideos(t, 1)
		file := filepath.Join(t.TempDir(), "cluster.yaml")
		apply := func(succeeds bool, pattern, text string, flags ...string) {
			t.Helper()
			clitest.WriteFile(t, file, []byte(text))
			clitest.WantOutput(t, succeeds, pattern, append([]string{"apply", "-f", file, "--yes"}, flags...)...)
		}
		const export = "export: {file_system: home, directory: videos, uid: 0, gid: 100}"
		apply(false, "declare uid and gid", "buckets: {videos: {export: {file_system: home, gid: 1}}}")
		apply(false, "no file system", "buckets: {videos: {export: {file_system: away, uid: 1, gid: 1}}}")
		apply(false, "directory", `buckets: {videos: {export: {file_system: home, directory: "", uid: 1, gid: 1}}}`)
		apply(false, "versioning: an export is read-only", "buckets: {videos: {versioning: enabled, "+export+"}}")
		apply(true, "changed", "buckets: {videos: {tags: {a: b}, "+export+"}, empty: {}}")
		clitest.WantOutput(t, true, `videos +home +/videos +0 +100`, "fs", "export", "ls")
		apply(true, "^no changes", "buckets: {videos: {"+export+"}}")
		apply(false, "cannot change", "buckets: {videos: {export: {uid: 5}}}")
		apply(false, "cannot change", "buckets: {videos: {export: none}}")
		apply(false, "accept-risks", "buckets: {empty: {"+export+"}}")

		printed, _ := clitest.MustRun(t, "export")
		clitest.MustRun(t, "fs", "export", "rm", "videos")
		apply(true, "changed", printed)
		if again, _ := clitest.MustRun(t, "export"); again != printed || !strings.Contains(again, "file_system: home") {
			t.Errorf("the cluster prints\n%s\nwant\n%s", again, printed)
		}
	})
}
