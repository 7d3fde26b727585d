package importing

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

// attempt is a request that leaves the objects named "old" and all settings unchanged.
type attempt struct {
	method, path string
	actions      string // actions lists the actions that Foci checks, without "s3:".
	header, body string
	// isCommon marks the requests of ordinary applications, which must keep working with every enabled key.
	isCommon bool
}

func attempts() []attempt {
	const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
	all := []attempt{{method: "GET", path: "", actions: "ListAllMyBuckets", isCommon: true}}
	for _, b := range companyBuckets {
		all = append(all, []attempt{
			{method: "HEAD", path: b, actions: "ListBucket", isCommon: true},
			{method: "GET", path: b + "?location=", actions: "GetBucketLocation", isCommon: true},
			{method: "GET", path: b + "?acl=", actions: "GetBucketAcl"},
			{method: "PUT", path: b, actions: "CreateBucket", isCommon: true},
			{method: "DELETE", path: b, actions: "DeleteBucket"},
			{method: "PUT", path: b + "?policy=", actions: "PutBucketPolicy", body: "{"},
			{method: "PUT", path: b + "?lifecycle=", actions: "PutLifecycleConfiguration", body: "<LifecycleConfiguration/>"},
		}...)
	}
	for _, f := range companyFolders {
		b, prefix, _ := strings.Cut(f, "/")
		all = append(all, []attempt{
			{method: "GET", path: b + "?list-type=2&prefix=" + prefix, actions: "ListBucket", isCommon: true},
			{method: "GET", path: b + "?versions=&prefix=" + prefix, actions: "ListBucketVersions"},
			{method: "GET", path: b + "?uploads=&prefix=" + prefix, actions: "ListBucketMultipartUploads"},
			{method: "GET", path: f + "old", actions: "GetObject", isCommon: true},
			{method: "GET", path: f + "old?versionId=null", actions: "GetObjectVersion", isCommon: true},
			{method: "GET", path: f + "missing", actions: "GetObject ListBucket"},
			{method: "GET", path: f + "old?tagging=", actions: "GetObjectTagging", isCommon: true},
			{method: "GET", path: f + "old?acl=", actions: "GetObjectAcl"},
			{method: "GET", path: f + "old?attributes=", actions: "GetObjectAttributes", header: "X-Amz-Object-Attributes: ETag"},
			{method: "PUT", path: f + "new", actions: "PutObject", header: "X-Amz-Acl: private", isCommon: true},
			{method: "PUT", path: f + "new", actions: "PutObject PutObjectTagging", header: "X-Amz-Tagging: a=b"},
			{method: "PUT", path: f + "new", actions: "PutObject GetObject GetObjectTagging PutObjectTagging", header: "X-Amz-Copy-Source: /" + f + "old"},
			{method: "PUT", path: f + "new?tagging=", actions: "PutObjectTagging ListBucket", body: tags},
			{method: "DELETE", path: f + "new?versionId=null", actions: "DeleteObjectVersion", isCommon: true},
			{method: "POST", path: b + "?delete=", actions: "DeleteObject", body: "<Delete><Object><Key>" + prefix + "new</Key></Object></Delete>", isCommon: true},
		}...)
	}
	return all
}

// allows reports whether a store lets a key pair of the company make a request.
func (s *scenario) allows(addr, access string, a attempt) bool {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), a.method, "http://"+addr+"/"+a.path, strings.NewReader(a.body))
	must(s.t, err)
	if name, value, ok := strings.Cut(a.header, ": "); ok {
		req.Header.Set(name, value)
	}
	sum, digest := sha256.Sum256([]byte(a.body)), md5.Sum([]byte(a.body))
	req.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(digest[:]))
	req.Close = a.body != "" // MinIO closes the connection without notice if it has not read the body.
	res, err := http.DefaultClient.Do(signer.SignV4(*req, access, secretOf(access), "", "us-east-1"))
	must(s.t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if must(s.t, err); res.StatusCode >= http.StatusInternalServerError {
		s.t.Fatalf("%s %s as %s at %s: %s\n%s", a.method, a.path, access, addr, res.Status, text)
	}
	// DeleteObjects reports its refusals in a successful response.
	return res.StatusCode != http.StatusForbidden && (res.StatusCode != http.StatusOK || !strings.Contains(string(text), "<Error>"))
}

// announces reports whether a finding says that a key pair may lose one of the actions, or all actions.
func (o *outcome) announces(access, actions string) bool {
	return slices.ContainsFunc(o.findings, func(f importer.Finding) bool {
		listed := func(action string) bool { return slices.Contains(f.Actions, "s3:"+action) }
		return slices.Contains(f.AccessKeys, access) && (len(f.Actions) == 0 || slices.ContainsFunc(strings.Fields(actions), listed))
	})
}

// One command imports the identities of MinIO. Foci then allows nothing that MinIO refuses, and the dry run has announced
// every request that only Foci refuses. The test imports all buckets, so it has its own servers.
func TestIdentities(t *testing.T) {
	t.Parallel()
	s := startWorld(t).scenario(t, "whole")
	users := account.Users{Session: s.session}
	expiry := time.Now().Add(48 * time.Hour).Truncate(time.Second).UTC()
	s.buildCompany(expiry)
	must(t, s.to.MakeBucket(t.Context(), "only-in-foci", minio.MakeBucketOptions{}))

	nginx := s.proxy.Inject(s3fault.Match{}, altered(func(res *httptest.ResponseRecorder) { res.Header().Set("Server", "nginx") }))
	dry := s.runFrom(s.bucket, 0, "--dry-run")
	if one := s.runFrom(s.bucket+"/www", 0, "--dry-run").lists(importer.Note, "", "quota of bucket www"); one.Identities != 0 {
		t.Errorf("the import of one bucket would bring identities:\n%s", one.text)
	}
	nginx.Remove()
	if _, err := users.Find(t.Context(), "webapp"); err == nil {
		t.Fatal("the dry run has created a user")
	}
	first := s.runFrom(s.bucket, 0, "--verbose")
	if strings.Contains(dry.text+first.text, secretOf("")) || first.Identities != dry.Identities {
		t.Errorf("the output has a secret, or the runs differ:\n%s\n%s", dry.text, first.text)
	}
	s.compareAccess(dry)

	if s.allows(s.gateway, "boss", attempt{method: "GET", path: "only-in-foci"}) {
		t.Error("a wildcard covers a bucket that MinIO lacks")
	}
	if b, err := s.session.StatBucket(t.Context(), "www"); err != nil || b.Quota == nil || b.Quota.Bytes != 100<<20 {
		t.Errorf("the quota is %+v (%v), want 100 MiB", b.Quota, err)
	}
	keys, err := users.Keys(t.Context(), "boss")
	if !slices.ContainsFunc(keys, func(k account.Key) bool { return k.AccessKey == "EXPIRES" && k.Expires.Equal(expiry) }) {
		t.Errorf("no key expires at %v: %+v (%v)", expiry, keys, err)
	}
	if again := s.runFrom(s.bucket, 0); again.Identities != 0 {
		t.Errorf("a repeated run has changed identities:\n%s", again.text)
	}
}

func (s *scenario) compareAccess(dry *outcome) {
	// These key pairs are enabled in MinIO, and must not work in Foci.
	stopped := []string{"odd", "ODDKEY", "tester", "TAKEN"}
	// The dry run must announce that this key pair cannot read finance.
	const narrowed = "dora"
	var both, neither, announced int
	for _, access := range slices.Concat(slices.Collect(maps.Keys(companyUsers)), slices.Collect(maps.Keys(companyKeys))) {
		for _, a := range attempts() {
			inMinIO, inFoci := s.allows(s.minio.Addr, access, a), s.allows(s.gateway, access, a)
			isStopped := slices.Contains(stopped, access)
			if folder, ok := strings.CutSuffix(a.path, "missing"); ok && inFoci && !inMinIO { // A listing also shows what is missing.
				inMinIO = s.allows(s.minio.Addr, access, attempt{method: "GET", path: strings.Replace(folder, "/", "?prefix=", 1)})
			}
			switch {
			case inFoci && (!inMinIO || isStopped):
				s.t.Errorf("Foci allows %s %s (%s) to %s", a.method, a.path, a.actions, access)
			case inFoci:
				both++
			case !inMinIO:
				neither++
			case !dry.announces(access, a.actions):
				s.t.Errorf("Foci refuses %s %s (%s) to %s without an announcement", a.method, a.path, a.actions, access)
			case a.isCommon && !isStopped && (access != narrowed || !strings.HasPrefix(a.path, "finance/")):
				s.t.Errorf("Foci refuses the common request %s %s to %s", a.method, a.path, access)
			case !isStopped:
				announced++
			}
		}
	}
	s.t.Logf("%d requests are allowed by both stores, %d by neither, and %d only by MinIO", both, neither, announced)
	if both == 0 || neither == 0 || announced == 0 || s.t.Failed() {
		s.t.Errorf("the dry run has printed:\n%s", dry.text)
	}
}
