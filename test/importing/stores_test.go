package importing

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

// Each store has its own error code for a lock that does not exist. SeaweedFS uses the first of these codes.
func absentLocks(s *scenario) {
	must(s.t, s.from.MakeBucket(s.t.Context(), s.bucket, minio.MakeBucketOptions{ObjectLocking: true}))
	locks := func(r *s3fault.Request) bool {
		return r.URL.Query().Has("legal-hold") || r.URL.Query().Has("retention")
	}
	for _, key := range []string{"NoSuchObjectLegalHold", "NoSuchObjectRetention", "NoSuchKey"} {
		s.from.put(key, "content")
		s.proxy.Inject(s3fault.Match{Key: key, If: locks}, s3fault.Fail(http.StatusNotFound, key))
	}
	s.run(1).counts(summary{Copied: 2, Failed: 1}).lists(importer.Failed, "NoSuchKey", "retention")
}

func (s *scenario) keyFile(text string) string {
	path := filepath.Join(s.t.TempDir(), "keys.txt")
	must(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func isSearch(r *s3fault.Request) bool { return r.URL.Path == "/minio/admin/v3/inspect-data" }

// denySearch makes MinIO respond as it does to a key pair without administration rights.
func (s *scenario) denySearch() {
	s.proxy.Inject(s3fault.Match{If: isSearch}, s3fault.Fail(http.StatusForbidden, "AccessDenied"))
}

// With an administrator's key pair, an import finds the keys that MinIO does not list.
func foundKeys(s *scenario) {
	s.from.create(false)
	want := map[string]string{"a/b": "1", "a/b/c": "2", "a/found/ü *": string(random(40 << 10)), "a/d/": "", "z": "3"}
	for key, content := range want {
		s.from.put(key, content)
	}
	s.from.putWith("a", nil, minio.PutObjectOptions{ContentType: "application/x-directory"})
	s.runFrom(s.bucket+"/"+s.bucket+"/a/", 0, "--dry-run").counts(summary{Copied: 4})
	s.run(0).counts(summary{Copied: 6})
	s.run(0, "--delete").counts(summary{Unchanged: 6})
	s.to.has(want)
	s.runFrom(s.bucket+"/"+s.bucket+"/z", 1).lists(importer.Unverified, "", "ends with a slash")
	s.run(1, "--quick").lists(importer.Unverified, "", "--quick")
}

// An import repeats a search for which MinIO has returned an empty result. The test records MinIO's response while the
// bucket is empty, and replays that response after adding objects.
func foundOnSecondSearch(s *scenario) {
	s.from.create(false)
	firstSearch := s3fault.Match{If: isSearch, Times: 1}
	empty := make(chan httptest.ResponseRecorder, 1)
	s.proxy.Inject(firstSearch, altered(func(res *httptest.ResponseRecorder) { empty <- *res }))
	s.run(0).counts(summary{})
	if len(empty) == 0 {
		s.t.Fatal("the import has not searched the empty bucket")
	}
	replayed := <-empty

	s.from.put("a/hidden", "1")
	s.from.put("a", "2")
	s.proxy.Inject(firstSearch, altered(func(res *httptest.ResponseRecorder) { *res = replayed }))
	s.run(0).counts(summary{Copied: 2})
	s.to.has(map[string]string{"a/hidden": "1", "a": "2"})
}

func foundVersions(s *scenario) {
	s.from.create(true)
	for _, key := range []string{"a/b", "a/b", "a/c/d", "a/c/d", "a"} {
		s.from.put(key, "content")
	}
	s.run(0).counts(summary{Copied: 4, Omitted: 1}).lists(importer.Omitted, "a/b", "noncurrent versions")
	s.run(0, "--delete").counts(summary{Unchanged: 4, Omitted: 1})
}

// MinIO stops listing a/old and a/new when it gets the object a.
func hiddenKeys(s *scenario) {
	s.from.create(false)
	s.denySearch()
	s.from.put("a/old", "old")
	s.run(1).counts(summary{Copied: 1, Unverified: 1}).lists(importer.Unverified, "", "--hidden-keys")
	s.from.put("a/new", "new")
	s.from.put("a", "folder")
	s.run(1, "--delete").counts(summary{Copied: 1, Unchanged: 1, Unverified: 1, Failed: 1}).lists(importer.Failed, "a/old", "stopped listing")
	s.runFrom(s.bucket+"/"+s.bucket+"/a/", 1).lists(importer.Failed, "", `has the object "a"`)

	keys := s.keyFile("\ufeffa/new\r\n  \r\na/old\r\na\r\n")
	s.run(0, "--hidden-keys", keys).counts(summary{Copied: 1, Unchanged: 2})
	s.run(0, "--hidden-keys", keys, "--delete").counts(summary{Unchanged: 3})
	s.to.has(map[string]string{"a": "folder", "a/old": "old", "a/new": "new"})
	s.run(1, "--hidden-keys", s.keyFile("a/typo\n")).lists(importer.Failed, "a/typo", "does not have it")
	s.run(1, "--hidden-keys", s.keyFile("a/new \n")).lists(importer.Failed, "a/new ", "remove the spaces")
	s.run(0, "--hidden-keys", s.keyFile("")).lists(importer.Note, "", "is empty")
	s.runFrom(s.bucket, 2, "--hidden-keys", keys)
}

// An import keeps the copies of the versions that MinIO has stopped listing, and adds each new current version once.
func hiddenVersions(s *scenario) {
	s.from.create(true)
	s.from.put("a/b", "1")
	s.from.put("a/b", "2")
	s.run(0).counts(summary{Copied: 2})
	s.from.put("a", "folder")
	flags := []string{"--delete", "--hidden-keys", s.keyFile("a/b\n")}
	s.run(0, flags...).counts(summary{Copied: 1, Unchanged: 1, Omitted: 1}).lists(importer.Omitted, "a/b", "noncurrent versions")
	s.from.put("a/b", "3")
	s.run(0, flags...).counts(summary{Copied: 1, Unchanged: 1, Omitted: 1})
	s.run(0, flags...).counts(summary{Unchanged: 2, Omitted: 1})
	s.to.has(map[string]string{"a/b": "3"})
	s.from.remove("a/b", "")
	s.run(1, flags...).counts(summary{Unchanged: 1, Omitted: 1, Failed: 1}).lists(importer.Failed, "a/b", "delete marker")
	if versions := s.to.dump(); len(versions) != 4 {
		s.t.Errorf("Foci has the versions %q, want one of a and three of a/b", versions)
	}
}

// Each run fails for a folder marker until the operator supplies the keys below it. Other empty objects are no such sign.
func folderMarkers(s *scenario) {
	s.from.create(false)
	s.denySearch()
	s.from.put("folder/file", "content")
	s.from.put("_SUCCESS", "")
	for _, key := range []string{"folder", "harmless/"} {
		s.from.putWith(key, nil, minio.PutObjectOptions{ContentType: "application/x-directory"})
	}
	s.run(1).counts(summary{Copied: 3, Unverified: 1, Failed: 1}).lists(importer.Failed, "folder", "--hidden-keys")
	s.run(1).counts(summary{Unchanged: 3, Unverified: 1, Failed: 1})
	s.run(0, "--hidden-keys", s.keyFile("folder/file\n")).counts(summary{Copied: 1, Unchanged: 3})
}

// The checks for hidden keys must not fail at a store that has no HEAD requests.
func withoutHead(s *scenario) {
	s.from.create(false)
	s.from.put("empty", "")
	s.proxy.Inject(s3fault.On(s3fault.Head), s3fault.Fail(http.StatusNotImplemented, "NotImplemented"))
	s.run(0).counts(summary{Copied: 1})
	s.from.remove("empty", "")
	s.run(0, "--delete").counts(summary{Removed: 1})
}
