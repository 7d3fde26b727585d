package s3clients

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

const vaultBucket = "vault"

// vault is a cluster of processes with a bucket that has object lock. The Go client, the foci command
// and the S3 user all have an administrator's credential.
type vault struct {
	t       *testing.T
	cluster *cluster
	aws     *s3.Client
	session *client.Session
	until   time.Time
}

// lockedVersion is a version under compliance retention.
type lockedVersion struct {
	name    foci.Name
	id      string
	content []byte
}

// No interface destroys a version under compliance retention, even with all rights. A large version
// is included because its chunks are freed separately.
func TestLockedVersionSurvives(t *testing.T) {
	v := newVault(t)
	versions := []lockedVersion{v.put("small", 1000), v.put("large", 9<<20)}
	for _, when := range []string{"before the crash", "after the crash"} {
		t.Log(when)
		for _, l := range versions {
			v.deleteThroughS3(l)
			v.deleteThroughGo(l)
			v.deleteThroughCLI(l)
		}
		v.expireEverything()
		v.removeBucket()
		if out := v.run(true, "gc", "--wait", "--abort-uploads", "0s", "--json"); !strings.Contains(out, `"retained":0`) {
			t.Errorf("foci gc has not collected everything that it could: %s", out)
		}
		v.run(true, "compact", "--wait")
		v.check(versions)
		v.cluster.Kill()
		for _, n := range v.cluster.Nodes {
			must(t, n.Start(binary, patience))
		}
		v.connect()
		v.check(versions)
	}
	t.Log("while a node is down")
	v.cluster.Nodes[nodes-1].Kill()
	for _, l := range versions {
		v.deleteThroughS3(l)
	}
	v.check(versions)
}

func newVault(t *testing.T) *vault {
	// The nodes keep no history, so only the lock stands between a deleted version and the collector.
	c, err := startWith(t.TempDir(), nodes, fmt.Sprintf("key = %q\n[retention]\nversions = 0\nage = \"1s\"\n", useAdminCredential(t)))
	must(t, err)
	t.Cleanup(c.stop)
	user, err := addUser(c.Remotes()[0], "root", "--rights", "*=rw,admin")
	must(t, err)
	v := &vault{t: t, cluster: c, aws: awsClientFor(c.s3[0], user), until: time.Now().Add(time.Hour).Truncate(time.Second)}
	v.run(true, "bucket", "create", vaultBucket, "--object-lock")
	v.connect()
	return v
}

// useAdminCredential lets foci init create a cluster key, and selects the administrator's credential for
// the commands that the test runs. It returns the path of the key.
func useAdminCredential(t *testing.T) string {
	dir := t.TempDir()
	// The layout is not used, because startWith creates its own.
	cmd := exec.CommandContext(t.Context(), binary, "init", "--nodes", "-", "--out", filepath.Join(dir, "layout.json"))
	cmd.Stdin = strings.NewReader("cluster = \"test\"\n[[node]]\nname = \"n1\"\naddr = [\"127.0.0.1:1025:2-0\"]\n[[node.backend]]\ngroup = 1\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("foci init: %v\n%s", err, out)
	}
	t.Setenv("FOCI_CREDENTIAL", filepath.Join(dir, "admin.credential"))
	return filepath.Join(dir, "cluster.key")
}

// connect opens a session that bypasses governance retention.
func (v *vault) connect() {
	c, err := client.Dial(v.t.Context(), client.Config{Remotes: v.cluster.Remotes(), Credential: os.Getenv("FOCI_CREDENTIAL"), Timeout: patience})
	must(v.t, err)
	v.t.Cleanup(func() { _ = c.Close() })
	v.session = c.Session(client.SessionOptions{BypassGovernance: true})
}

// run runs the foci command, which must succeed or fail as given, and returns its output.
func (v *vault) run(succeeds bool, args ...string) string {
	v.t.Helper()
	out, err := exec.CommandContext(v.t.Context(), binary, append(args, "-R", v.cluster.Remotes()[1])...).CombinedOutput()
	if (err == nil) != succeeds {
		v.t.Fatalf("foci %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (v *vault) put(key string, size int) lockedVersion {
	l := lockedVersion{name: foci.Name{Bucket: vaultBucket, Key: key}, content: random(size)}
	out, err := v.aws.PutObject(v.t.Context(), &s3.PutObjectInput{
		Bucket: aws.String(vaultBucket), Key: &key, Body: bytes.NewReader(l.content),
		ObjectLockMode: types.ObjectLockModeCompliance, ObjectLockRetainUntilDate: &v.until,
	})
	must(v.t, err)
	l.id = *out.VersionId
	return l
}

// refused fails the test unless err mentions the reason.
func (v *vault) refused(what string, err error, reason string) {
	v.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		v.t.Errorf("%s: got %v, want a refusal with %q", what, err, reason)
	}
}

func (v *vault) deleteThroughS3(l lockedVersion) {
	const reason = "protected by object lock"
	ctx, bucket, key, bypass := v.t.Context(), &l.name.Bucket, &l.name.Key, aws.Bool(true)
	_, err := v.aws.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: key, VersionId: &l.id, BypassGovernanceRetention: bypass})
	v.refused("DeleteObject", err, reason)
	out, err := v.aws.DeleteObjects(ctx, &s3.DeleteObjectsInput{
		Bucket: bucket, BypassGovernanceRetention: bypass, Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: key, VersionId: &l.id}}},
	})
	if must(v.t, err); len(out.Deleted) != 0 || len(out.Errors) != 1 || !strings.Contains(*out.Errors[0].Message, reason) {
		v.t.Errorf("DeleteObjects: %+v", out)
	}
	for what, retention := range map[string]*types.ObjectLockRetention{
		"remove the retention":  {},
		"shorten the retention": {Mode: types.ObjectLockRetentionModeCompliance, RetainUntilDate: aws.Time(v.until.Add(-time.Second))},
		"change the mode":       {Mode: types.ObjectLockRetentionModeGovernance, RetainUntilDate: aws.Time(v.until.Add(time.Hour))},
	} {
		_, err = v.aws.PutObjectRetention(ctx, &s3.PutObjectRetentionInput{Bucket: bucket, Key: key, VersionId: &l.id, Retention: retention, BypassGovernanceRetention: bypass})
		v.refused(what, err, reason)
	}
	_, err = v.aws.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{Bucket: bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusSuspended}})
	v.refused("suspend versioning", err, "InvalidBucketState")
}

func (v *vault) deleteThroughGo(l lockedVersion) {
	ctx, s, id := v.t.Context(), v.session, client.VersionID(l.id)
	version, err := foci.ParseVersion(l.id)
	must(v.t, err)
	locked := func(what string, err error) {
		if !errors.Is(err, foci.ErrLocked) {
			v.t.Errorf("%s of %v: got %v, want ErrLocked", what, l.name, err)
		}
	}
	_, err = s.DeleteVersion(ctx, l.name, id)
	locked("DeleteVersion", err)
	_, err = s.With(client.SessionOptions{Ack: foci.One, Read: foci.One}).DeleteVersion(ctx, l.name, id)
	locked("DeleteVersion at level one", err)
	_, err = s.Void(ctx, l.name, version)
	locked("Void", err)
	locked("SetRetention", s.SetRetention(ctx, l.name, id, client.Compliance, time.Now()))

	// A copy shares the chunks, and deleting the copy must not free them.
	copied := foci.Name{Bucket: vaultBucket, Key: "copy"}
	o, err := s.Open(ctx, l.name, client.OpenOptions{VersionID: id})
	must(v.t, err)
	defer o.Close()
	res, err := o.CopyTo(ctx, copied, client.PutOptions{})
	must(v.t, err)
	_, err = s.DeleteVersion(ctx, copied, res.VersionID)
	must(v.t, err)

	// The version stays locked below a newer version.
	_, err = s.Put(ctx, l.name, strings.NewReader("ransom"), 6, client.PutOptions{})
	must(v.t, err)
	locked("ExpireVersion", s.ExpireVersion(ctx, l.name, id))
	v.refused("suspend versioning", s.Client().SetBucket(ctx, vaultBucket, client.BucketSettings{Versioning: client.VersioningSuspended}), "object lock")
}

func (v *vault) deleteThroughCLI(l lockedVersion) {
	key := l.name.String()
	for _, args := range [][]string{
		{"rm", key, "--version", l.id},
		{"rm", key, "--versions", "--yes"},
		{"rm", vaultBucket, "-r", "--versions", "--yes"},
		{"retention", key, "--version", l.id, "--mode", "none"},
	} {
		if out := v.run(false, append(args, "--bypass-governance")...); !strings.Contains(out, "compliance") {
			v.t.Errorf("foci %v does not name the retention: %s", args, out)
		}
	}
	// These commands only add delete markers.
	v.run(true, "mv", "foci://"+key, "foci://"+vaultBucket+"/moved")
	v.run(true, "undelete", key)
	v.run(true, "rm", key)
}

// expireEverything runs lifecycle rules as a gateway would whose clock is ten years ahead. Only the
// replicas can then protect the versions. The rules must delete all other content.
func (v *vault) expireEverything() {
	ctx := v.t.Context()
	const rules = `<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration><Days>1</Days></Expiration>
		<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>`
	stored := reserved.Name(reserved.Lifecycle, vaultBucket)
	_, err := v.session.Put(ctx, stored, strings.NewReader(rules), int64(len(rules)), client.PutOptions{})
	must(v.t, err)
	run := lifecycle.Run{Catalog: catalog.New(v.session, time.Now), Session: v.session, Log: slog.Default(), Now: time.Now().AddDate(10, 0, 0)}
	must(v.t, run.Continue(ctx))
	_, err = v.session.Remove(ctx, stored)
	must(v.t, err)
	var left []string
	for version, err := range v.session.ListVersions(ctx, vaultBucket, client.ListVersionsOptions{}) {
		if must(v.t, err); !version.DeleteMarker {
			left = append(left, version.Key)
		}
	}
	if strings.Join(left, " ") != "large small" {
		v.t.Errorf("the lifecycle run left versions of %v, want one each of large and small", left)
	}
}

func (v *vault) removeBucket() {
	_, err := v.aws.DeleteBucket(v.t.Context(), &s3.DeleteBucketInput{Bucket: aws.String(vaultBucket)})
	v.refused("DeleteBucket", err, "BucketNotEmpty")
	v.refused("RemoveBucket", v.session.Client().RemoveBucket(v.t.Context(), vaultBucket, client.BucketOptions{}), "versions")
	v.run(false, "bucket", "rm", vaultBucket)
}

// check reads the versions back with their locks.
func (v *vault) check(versions []lockedVersion) {
	for _, l := range versions {
		out, err := v.aws.GetObject(v.t.Context(), &s3.GetObjectInput{Bucket: &l.name.Bucket, Key: &l.name.Key, VersionId: &l.id})
		must(v.t, err)
		content, err := io.ReadAll(out.Body)
		same(v.t, l.name.Key, content, l.content, errors.Join(err, out.Body.Close()))
		if out.ObjectLockMode != types.ObjectLockModeCompliance || !aws.ToTime(out.ObjectLockRetainUntilDate).Equal(v.until) {
			v.t.Errorf("%v has the retention %q until %v", l.name, out.ObjectLockMode, out.ObjectLockRetainUntilDate)
		}
	}
}
