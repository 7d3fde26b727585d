package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func unwrapped(text string) string { return strings.Join(strings.Fields(text), " ") }

// phraseWatcher records whether a command has printed a message with a phrase.
type phraseWatcher struct {
	phrase string
	seen   atomic.Bool
}

func (w *phraseWatcher) Write(message []byte) (int, error) {
	if strings.Contains(unwrapped(string(message)), w.phrase) {
		w.seen.Store(true)
	}
	return len(message), nil
}

// A version gets a compliance retention after a conversion to fewer replicas has begun.
func TestForbiddenConversionAsAdvised(t *testing.T) {
	t.Parallel()
	for state, advice := range map[erasure.State]string{erasure.Expanding: "foci redundancy 2+2", erasure.Leaving: "foci layout groups --cancel"} {
		t.Run(fmt.Sprint(state), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startWithSlowKeepers(t, testserver.Config{Disks: testserver.Machines(1, 4), Redundancy: "2+2"})
				docs := makeBucket(t, c.S3(0), "docs", minio.MakeBucketOptions{})
				content := docs.put("large", 400_000)
				makeBucket(t, c.S3(0), "vault", minio.MakeBucketOptions{ObjectLocking: true})
				ended := make(chan error, 1)
				advised := &phraseWatcher{phrase: advice}
				go func() {
					_, err := runWatched(t, c, "", advised, "redundancy", "2", "--yes")
					ended <- err
				}()
				testwait.True(t, time.Minute, "the conversion", func() bool {
					s := c.Nodes[0].Layout().SchemeOf(layout.DefaultBucket)
					return s != nil && s.State == state
				})
				_, err := c.S3(0).PutObject(t.Context(), "vault", "k", strings.NewReader("x"), 1,
					minio.PutObjectOptions{Mode: minio.Compliance, RetainUntilDate: inDays(1), SendContentMd5: true})
				must(t, err)

				testwait.Until(t, 5*time.Minute, "the finding", func() error {
					out, _ := tryRun(t, c, "", "doctor")
					out = unwrapped(out)
					if !strings.Contains(out, "bucket vault: compliance retention") || !strings.Contains(out, advice) || strings.Contains(out, layout.DefaultBucket) {
						return errors.New(out)
					}
					return nil
				})
				if out, _ := tryRun(t, c, "", "status"); !strings.Contains(unwrapped(out), "waiting for the end of a compliance retention") {
					t.Errorf("foci status prints:\n%s", out)
				}
				// The first command polls, so it can learn of the obstacle after the other commands.
				testwait.True(t, time.Minute, "the first command's advice", advised.seen.Load)
				run(t, c, "", append(strings.Fields(advice)[1:], "--yes")...)
				if err := testwait.Receive(t, time.Minute, "the first command", ended); err == nil || !strings.Contains(err.Error(), "canceled") {
					t.Errorf("the first command has ended with %v, want a cancellation", err)
				}
				run(t, c, "", "layout", "groups", "--wait")
				l := c.Nodes[0].Layout()
				if l.IsChanging("vault") || len(l.GroupsOf("vault")) != 4 || state == erasure.Expanding && l.NewPlacement().Erasure() != "2+2" {
					t.Errorf("the bucket has %v, and new buckets get %v", l.TargetOf("vault"), l.NewPlacement())
				}
				docs.wantContent("large", content)
			})
		})
	}
}

// withMasterKey returns the configuration of a server whose operator has supplied a master key.
func withMasterKey(t *testing.T) testserver.Config {
	path := filepath.Join(t.TempDir(), "master.key")
	must(t, os.WriteFile(path, keyring.NewFile(keyring.Default), 0o600))
	return testserver.Config{Settings: func(_ int, c *settings.Node) { c.Encryption.MasterKeyFile = path }}
}

// addWriter adds the user app with the right rw for all buckets, and returns its client.
func addWriter(t *testing.T, c *testserver.Cluster) *minio.Client {
	t.Helper()
	var keys struct {
		Access string `json:"access_key"`
		Secret string `json:"secret_key"`
	}
	must(t, json.Unmarshal([]byte(run(t, c, "", "user", "add", "app", "--rights", "*=rw", "--json")), &keys))
	m, err := minio.New(c.S3(0).EndpointURL().Host, &minio.Options{
		Creds: credentials.NewStaticV4(keys.Access, keys.Secret, ""), Transport: c.Transport(), Region: "us-east-1", MaxRetries: 1, Secure: true,
	})
	must(t, err)
	return m
}

// restoreInto restores a new backup of one cluster into another.
func restoreInto(t *testing.T, from, to *testserver.Cluster, flags ...string) {
	t.Helper()
	repo := filepath.Join(t.TempDir(), "repo")
	run(t, from, "", "backups", "create", repo, "--plain")
	run(t, to, "", append([]string{"restore", repo}, flags...)...)
}

func wantEncryption(t *testing.T, c *testserver.Cluster, want map[string]string) {
	t.Helper()
	for name, key := range want {
		run(t, c, "content", "put", name+"/new", "-")
		if got := c.Nodes[0].Layout().EncryptionOf(name); got != key {
			t.Errorf("bucket %s has the key %q, want %q", name, got, key)
		}
	}
}

func TestMasterKeyEncryptsNewBuckets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := withMasterKey(t)
		c := testserver.Start(t, cfg)
		app := addWriter(t, c)
		docs := makeBucket(t, app, "docs", minio.MakeBucketOptions{})
		docs.put("a", 100)
		must(t, app.RemoveBucketEncryption(t.Context(), "docs")) // A writer only returns the bucket to the default.
		docs.put("b", 100)
		for _, key := range []string{"a", "b"} {
			if info, err := app.StatObject(t.Context(), "docs", key, minio.StatObjectOptions{}); err != nil || info.Metadata.Get("X-Amz-Server-Side-Encryption") != "AES256" {
				t.Errorf("object %s has the headers %v: %v", key, info.Metadata, err)
			}
		}
		epoch := c.Nodes[0].Layout().Epoch
		run(t, c, "", "bucket", "create", "scratch")
		must(t, app.RemoveBucket(t.Context(), "scratch"))
		if now := c.Nodes[0].Layout().Epoch; now != epoch {
			t.Errorf("an ordinary bucket has taken the layout from epoch %d to %d", epoch, now)
		}
		run(t, c, "", "bucket", "create", "plain")
		run(t, c, "", "bucket", "set", "plain", "--no-encrypt")
		run(t, c, "", "bucket", "create", "ordinary")
		run(t, c, "", "bucket", "create", "exempt", "--no-encrypt")
		run(t, c, "buckets: {declared: {}, declared-plain: {encryption: ''}}", "apply", "-f", "-", "--yes", "--accept-risks")
		want := map[string]string{"docs": keyring.Default, "ordinary": keyring.Default, "plain": "", "exempt": "", "declared": keyring.Default, "declared-plain": ""}
		wantEncryption(t, c, want)

		restored := testserver.Start(t, cfg)
		run(t, restored, "", "master-key", "default", "--off")
		restoreInto(t, c, restored)
		want["later"] = keyring.Default
		wantEncryption(t, restored, want)
	})
}

func TestChosenEncryptionOutlastsTheDefault(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, withMasterKey(t))
		run(t, c, "buckets: {declared: {encryption: default}}", "apply", "-f", "-", "--yes")
		run(t, c, "", "bucket", "create", "cleared", "--encrypt")
		must(t, c.S3(0).RemoveBucketEncryption(t.Context(), "cleared"))
		wantEncryption(t, c, map[string]string{"cleared": keyring.Default})

		run(t, c, "", "master-key", "default", "--off")
		wantEncryption(t, c, map[string]string{"declared": keyring.Default, "cleared": ""})
		run(t, c, "", "bucket", "create", "exempt", "--no-encrypt")
		run(t, c, "buckets: {declared: {encryption: ''}}", "apply", "-f", "-", "--yes", "--accept-risks")
		run(t, c, "", "master-key", "default")
		wantEncryption(t, c, map[string]string{"exempt": "", "declared": keyring.Default, "cleared": keyring.Default})
	})
}

func TestRemovedEmptyBucketAllowsARestore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		old, restored := testserver.Start(t, testserver.Config{}), testserver.Start(t, testserver.Config{})
		content := makeBucket(t, old.S3(0), "docs", minio.MakeBucketOptions{}).put("a", 100)
		run(t, restored, "", "bucket", "create", "dosc", "--versions", "3")
		run(t, restored, "", "bucket", "rm", "dosc")
		run(t, restored, "", "bucket", "create", "docs", "--versions", "3")
		restoreInto(t, old, restored)
		bucket{restored.S3(0), t, "docs"}.wantContent("a", content)
	})
}

// A backup cannot skip the disks of a removed bucket, because a delayed write brings the bucket back.
func TestBackupSavesALateWriteToARemovedBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, restored := testserver.Start(t, testserver.Config{Disks: testserver.Machines(1, 3)}), testserver.Start(t, testserver.Config{})
		run(t, c, "", "bucket", "create", "scratch", "--replicas", "1")
		run(t, c, "", "bucket", "rm", "scratch")
		late := foci.Version{Time: time.Now().UnixNano(), Nonce: 1}
		must(t, (&testcluster.Cluster{Nodes: c.Nodes}).StoreAt(t.Context(), foci.Name{Bucket: "scratch", Key: "late"}, record.OpPut, late, "content"))
		restoreInto(t, c, restored)
		if got := run(t, restored, "", "get", "scratch/late"); got != "content" {
			t.Errorf("the restored object has the content %q", got)
		}
	})
}

func TestRestoreKeepsABucketsOwnKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := withMasterKey(t)
		old := testserver.Start(t, cfg)
		run(t, old, "", "master-key", "default", "--off")
		run(t, old, "", "bucket", "create", "secrets", "--encrypt")
		restored := testserver.Start(t, cfg)
		restoreInto(t, old, restored)
		run(t, restored, "", "master-key", "default", "--off")
		wantEncryption(t, restored, map[string]string{"secrets": keyring.Default})
	})
}

func TestRestoreKeepsBucketsUnencrypted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		old := testserver.Start(t, testserver.Config{})
		makeBucket(t, old.S3(0), "ordinary", minio.MakeBucketOptions{}).put("a", 100)
		makeBucket(t, old.S3(0), "locked", minio.MakeBucketOptions{ObjectLocking: true}).put("a", 100)
		whole, part := testserver.Start(t, withMasterKey(t)), testserver.Start(t, withMasterKey(t))
		restoreInto(t, old, whole)
		wantEncryption(t, whole, map[string]string{"ordinary": "", "locked": "", "later": keyring.Default})
		restoreInto(t, old, part, "--bucket", "ordinary")
		wantEncryption(t, part, map[string]string{"ordinary": ""})
	})
}

func TestWriterCannotPublishAnAdministratorsBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{})
		admin, app := c.S3(0), addWriter(t, c)
		publish := func(m *minio.Client, name string) error {
			return m.SetBucketPolicy(t.Context(), name, `{"Version":"2012-10-17","Statement":[`+strings.ReplaceAll(allowReading, "{bucket}", name)+"]}")
		}
		makeBucket(t, admin, "by-s3", minio.MakeBucketOptions{})
		makeBucket(t, app, "own", minio.MakeBucketOptions{})
		run(t, c, "", "bucket", "create", "by-command")
		run(t, c, "", "bucket", "create", "locked", "--object-lock")
		run(t, c, "", "bucket", "create", "allowed")
		run(t, c, "content", "put", "by-write/k", "-")
		run(t, c, "buckets: {allowed: {publishers: writers}, declared: {}}", "apply", "-f", "-", "--yes", "--accept-risks")
		want := map[string]bool{"by-s3": false, "by-write": false, "by-command": false, "locked": false, "declared": false, "own": true, "allowed": true}
		for name, isAllowed := range want {
			if err := publish(app, name); (err == nil) != isAllowed || err != nil && minio.ToErrorResponse(err).Code != minio.AccessDenied {
				t.Errorf("the writer's public policy for bucket %s gets %v", name, err)
			}
		}
		public := minio.PutObjectOptions{UserMetadata: map[string]string{"x-amz-acl": "public-read"}}
		run(t, c, "buckets: {by-command: {ownership: BucketOwnerPreferred}}", "apply", "-f", "-", "--yes")
		testwait.Until(t, time.Minute, "the refusal of a public ACL", func() error {
			_, err := app.PutObject(t.Context(), "by-command", "a", strings.NewReader("x"), 1, public)
			if minio.ToErrorResponse(err).Code != minio.AccessDenied {
				return fmt.Errorf("the put has ended with %v", err)
			}
			return nil
		})
		must(t, publish(admin, "by-s3"))
		must(t, publish(app, "by-s3")) // The policy is unchanged.
		listing := run(t, c, "", "bucket", "ls")
		if got := regexp.MustCompile(`(?m)^(\S+) .* public$`).ReplaceAllString(listing, "<$1>"); strings.Count(got, "<") != 3 || !strings.Contains(got, "<by-s3>") {
			t.Errorf("foci bucket ls prints:\n%s", listing)
		}

		whole, part := testserver.Start(t, testserver.Config{}), testserver.Start(t, testserver.Config{})
		restoreInto(t, c, whole)
		for name, isAllowed := range want {
			restoreInto(t, c, part, "--bucket", name)
			publishers := map[bool]string{true: reserved.WritersPublish, false: reserved.AdminsPublish}[isAllowed]
			for _, restored := range []*testserver.Cluster{whole, part} {
				if got, err := catalog.New(restored.Client().Session(client.SessionOptions{}), time.Now).Publishers(t.Context(), name); got != publishers || err != nil {
					t.Errorf("the restored bucket %s has the publishers %q, want %q: %v", name, got, publishers, err)
				}
			}
		}
	})
}

func TestMoveCreatesNoBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{})
		payroll := makeBucket(t, c.S3(0), "payroll", minio.MakeBucketOptions{})
		content := payroll.put("salaries", 10)
		if _, err := tryRun(t, c, "", "mv", "payroll/salaries", "payrol/salaries"); err == nil || !strings.Contains(err.Error(), "no such bucket") {
			t.Errorf("the move to a missing bucket has ended with %v", err)
		}
		payroll.wantContent("salaries", content)
		archive := makeBucket(t, c.S3(0), "archive", minio.MakeBucketOptions{})
		run(t, c, "", "mv", "payroll/salaries", "archive/salaries")
		archive.wantContent("salaries", content)
	})
}
