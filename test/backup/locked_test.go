package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/transport/auth"
)

const lockedRepository = "dest://offsite/locked/site"

func (s *store) setRetention(t *testing.T, days uint) {
	must(t, s.direct.SetObjectLockConfig(t.Context(), "locked", new(minio.Compliance), &days, new(minio.Days)))
}

// versions returns the versions and delete markers of the bucket "locked".
func (s *store) versions(t *testing.T) []minio.ObjectInfo {
	all := slices.Collect(s.direct.ListObjectsIter(t.Context(), "locked", minio.ListObjectsOptions{Recursive: true, WithVersions: true}))
	for _, v := range all {
		must(t, v.Err)
	}
	return all
}

func (s *store) overwrite(t *testing.T, key string, size int64) {
	_, err := s.direct.PutObject(t.Context(), "locked", key, bytes.NewReader(make([]byte, size)), size, minio.PutObjectOptions{SendContentMd5: true})
	must(t, err)
}

// suggestion runs a command, which may fail, and returns the time that the command suggests, or "".
func (c *cluster) suggestion(args ...string) string {
	out, _ := c.command(args...).CombinedOutput()
	if match := regexp.MustCompile(`--as-of (\S+Z)`).FindSubmatch(out); match != nil {
		return string(match[1])
	}
	return ""
}

// After everything that the cluster and its key pair can do to a locked repository, the last honest backup restores exactly.
func TestLockedRepositorySurvivesItsKeyPair(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), startStore(t)
	must(t, s.direct.MakeBucket(ctx, "locked", minio.MakeBucketOptions{ObjectLocking: true}))
	s.setRetention(t, 1)
	c := s.startCluster(t, 1, auth.Key{1})
	recoveryKey := c.createRecoveryKey()
	c.create()
	c.backup(lockedRepository)
	s.setRetention(t, 30) // The first backup's locks are as short as if that backup were 29 days old.
	c.change(0)
	began := time.Now().Truncate(time.Second)
	honest := c.backup(lockedRepository)
	c.foci("backups", "rm", lockedRepository, "--keep", "1")
	want := c.state()
	if asOf := c.suggestion("backups", "verify", lockedRepository); asOf != "" {
		t.Errorf("the honest repository looks tampered with after %s", asOf)
	}
	files := slices.DeleteFunc(s.versions(t), func(v minio.ObjectInfo) bool {
		return !v.IsLatest || v.IsDeleteMarker || strings.HasSuffix(v.Key, ".gone")
	})
	for _, f := range files {
		mode, until, err := s.direct.GetObjectRetention(ctx, "locked", f.Key, f.VersionID)
		if must(t, err); *mode != minio.Compliance || until.Before(began.AddDate(0, 0, 30)) {
			t.Errorf("%s has a %s lock until %v", f.Key, *mode, *until)
		}
	}

	// The cluster makes a well-formed backup of ruined data, and the key pair then hides and replaces every file.
	pack := files[slices.IndexFunc(files, func(f minio.ObjectInfo) bool { return strings.HasSuffix(f.Key, ".pack") })]
	must(t, s.direct.RemoveObject(ctx, "locked", pack.Key, minio.RemoveObjectOptions{}))
	asOf := c.suggestion("backups", "ls", lockedRepository)
	if asOf == "" {
		t.Fatal("the deletion of a pack is not reported")
	}
	c.put("plain", "large", []byte("ruined"), client.PutOptions{})
	c.backup(lockedRepository)
	s.overwrite(t, "site/backups/"+honest.Backup+".removed", 1)
	s.overwrite(t, "site/backups/20990101T000000Z-00000000.json", 100)
	s.overwrite(t, "site/keys/00-00.age", 100)
	for _, f := range files {
		s.overwrite(t, f.Key, f.Size)
		s.overwrite(t, strings.Replace(f.Key, "/data/", "/damaged/", 1), 1)
	}
	for _, v := range s.versions(t) {
		err := s.direct.RemoveObject(ctx, "locked", v.Key, minio.RemoveObjectOptions{VersionID: v.VersionID, GovernanceBypass: true})
		if (err == nil) != v.IsDeleteMarker {
			t.Fatalf("deleting version %s of %s returns %v", v.VersionID, v.Key, err)
		}
		must(t, s.direct.RemoveObject(ctx, "locked", v.Key, minio.RemoveObjectOptions{}))
	}

	to := s.startCluster(t, 1, auth.Key{2})
	if to.suggestion("restore", lockedRepository, "--recovery-key", recoveryKey) == "" {
		t.Error("the restore suggests no time")
	}
	secret := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(secret, []byte(s.server.Secret()), 0o600))
	writes := s.Count(s3fault.Put, s3fault.Delete)
	inPast := func(args ...string) string {
		cmd := to.command(append(args, "--endpoint", s.URL, "--secret", secret, "--recovery-key", recoveryKey, "--as-of", asOf)...)
		out, err := cmd.CombinedOutput()
		if err != nil || bytes.Contains(out, []byte("--as-of")) || bytes.Contains(out, []byte("cannot be")) {
			t.Fatalf("foci %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	const direct = "s3://locked/site"
	if out := inPast("backups", "ls", direct); !regexp.MustCompile(honest.Backup + ` +complete[^\n]*\n$`).MatchString(out) {
		t.Errorf("the repository lists\n%s", out)
	}
	inPast("backups", "verify", direct)
	inPast("backups", "extract", direct, "plain/small/", t.TempDir())
	inPast("restore", direct)
	if got := to.state(); !slices.Equal(got, want) {
		t.Errorf("the backup restores\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if n := s.Count(s3fault.Put, s3fault.Delete) - writes; n > 0 {
		t.Errorf("the commands have sent %d writes to the store", n)
	}
}
