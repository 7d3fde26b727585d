package backup

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/transport/auth"
)

// startLocked returns a store whose bucket "locked" has a default retention, and a cluster with data and its recovery key.
func startLocked(t *testing.T) (s *store, c *cluster, recoveryKey string) {
	s = startStore(t)
	must(t, s.direct.MakeBucket(t.Context(), "locked", minio.MakeBucketOptions{ObjectLocking: true}))
	s.setRetention(t, 1)
	c = s.startCluster(t, 1, auth.Key{1})
	recoveryKey = c.createRecoveryKey()
	c.create()
	return s, c, recoveryKey
}

// putAt adds a version with a forged time, which MinIO accepts from every key pair that may write.
func (s *store) putAt(t *testing.T, key string, content []byte, at time.Time) {
	o := minio.PutObjectOptions{SendContentMd5: true, Internal: minio.AdvancedPutOptions{SourceMTime: at}}
	_, err := s.direct.PutObject(t.Context(), "locked", key, bytes.NewReader(content), int64(len(content)), o)
	must(t, err)
}

func (s *store) content(t *testing.T, v minio.ObjectInfo) []byte {
	body, err := s.direct.GetObject(t.Context(), "locked", v.Key, minio.GetObjectOptions{VersionID: v.VersionID})
	must(t, err)
	content, err := io.ReadAll(body)
	must(t, err)
	return content
}

func TestForgedTimesHideNoBackup(t *testing.T) {
	t.Parallel()
	s, c, recoveryKey := startLocked(t)
	longAgo := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	hide := func(f minio.ObjectInfo) {
		o := minio.RemoveObjectOptions{Internal: minio.AdvancedRemoveOptions{ReplicationMTime: f.LastModified.Add(3 * time.Millisecond)}}
		must(t, s.direct.RemoveObject(t.Context(), "locked", f.Key, o))
	}
	markRemoved := func(f minio.ObjectInfo) {
		if name, isManifest := strings.CutSuffix(f.Key, ".json"); isManifest && strings.Contains(name, "/backups/") {
			s.putAt(t, name+".removed", []byte("junk"), longAgo)
			s.putAt(t, name+".gone", []byte("junk"), longAgo)
		}
	}
	attacks := map[string]func(minio.ObjectInfo){
		"deleted": hide,
		"removed": markRemoved,
		"everything": func(f minio.ObjectInfo) {
			content := s.content(t, f)
			s.putAt(t, f.Key, make([]byte, f.Size), longAgo)
			s.putAt(t, f.Key, content[:len(content)-20], f.LastModified.Add(time.Millisecond))
			s.putAt(t, f.Key, nil, f.LastModified.Add(2*time.Millisecond))
			hide(f)
			markRemoved(f)
		},
	}
	want := c.state()
	for name, attack := range attacks {
		location := "dest://offsite/locked/" + name
		honest := c.backup(location)
		for _, f := range s.versions(t) {
			if f.IsLatest && !f.IsDeleteMarker && strings.HasPrefix(f.Key, name+"/") {
				attack(f)
			}
		}
		asOf := c.suggestion("backups", "ls", location, "--recovery-key", recoveryKey)
		if asOf == "" {
			t.Errorf("%s: no time is suggested", name)
			asOf = time.Now().UTC().Format(time.RFC3339)
		}
		for _, key := range [][]string{nil, {"--recovery-key", recoveryKey}} {
			out, err := c.command(append([]string{"backups", "verify", location, "--as-of", asOf}, key...)...).CombinedOutput()
			if err != nil || !bytes.Contains(out, []byte("backup "+honest.Backup+" of")) {
				t.Errorf("%s: the verification as of %s returns %v:\n%s", name, asOf, err, out)
			}
		}
		if name == "everything" && !t.Failed() {
			to := s.startCluster(t, 1, auth.Key{2})
			to.foci("restore", location, "--recovery-key", recoveryKey, "--as-of", asOf)
			if got := to.state(); !slices.Equal(got, want) {
				t.Errorf("the backup restores\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		}
	}
}

// MinIO lists nothing below a folder while an object has the folder's name.
func TestHiddenFolderIsNamed(t *testing.T) {
	t.Parallel()
	s, c, _ := startLocked(t)
	c.backup(lockedRepository)
	files := s.versions(t)
	pack := files[slices.IndexFunc(files, func(f minio.ObjectInfo) bool { return strings.HasSuffix(f.Key, ".pack") })]
	for _, key := range []string{filepath.Dir(pack.Key), "site/data", "site/backups", "site"} {
		s.overwrite(t, key, 1)
		out, _ := c.command("backups", "ls", lockedRepository).CombinedOutput()
		if !bytes.Contains(out, []byte("the object "+key+" hides")) {
			t.Errorf("with the object %s, the command prints\n%s", key, out)
		}
	}
}

func TestCopyOfAKeyFileIsNoDamage(t *testing.T) {
	t.Parallel()
	c, dir := startCluster(t, 1, auth.Key{1}), filepath.Join(t.TempDir(), "repository")
	c.createRecoveryKey()
	c.backup(dir)
	sets, err := filepath.Glob(filepath.Join(dir, "keys", "*.age"))
	must(t, err)
	must(t, os.Link(sets[0], strings.TrimSuffix(sets[0], ".age")+" (1).age"))
	c.foci("backups", "verify", dir)
}

func TestLostDefaultRetentionIsReported(t *testing.T) {
	t.Parallel()
	s, c, _ := startLocked(t)
	c.backup(lockedRepository)
	must(t, s.direct.SetObjectLockConfig(t.Context(), "locked", nil, nil, nil))
	for _, wantsReport := range []bool{true, false} { // The second backup accepts the change.
		c.backup(lockedRepository)
		out, _ := c.command("doctor").CombinedOutput()
		if bytes.Contains(out, []byte("set the bucket's default retention again")) != wantsReport {
			t.Errorf("foci doctor prints\n%s", out)
		}
	}
}
