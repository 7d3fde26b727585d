package s3clients

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// addWebhook starts a webhook server, and defines it as a destination that the user foci may use. It returns the server's events.
func addWebhook(t *testing.T, c *cluster, name string) <-chan notification.Event {
	events := make(chan notification.Event, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message notification.Info
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			t.Error(err)
		}
		for _, e := range message.Records {
			events <- e
		}
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("the signing key of the test"), 0o600))
	program(t, dir, binary, "destination", "add", name, "webhook", server.URL, "--secret", "secret", "--allow-user", "foci", "-R", c.Remotes()[0])
	return events
}

// TestNotifications configures a rule with the calls that mc event makes, and writes through the gateway.
func TestNotifications(t *testing.T) {
	t.Parallel()
	const bucket = "notifications"
	ctx, events := t.Context(), addWebhook(t, running, "minio-go")
	c, err := minio.New(endpoint, &minio.Options{Creds: credentials.NewStaticV4(pair.AccessKey, pair.SecretKey, "")})
	must(t, err)
	must(t, c.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}))
	must(t, c.EnableVersioning(ctx, bucket))
	rule := notification.NewConfig(notification.NewArn("foci", "sqs", "", "minio-go", "webhook"))
	rule.AddEvents(notification.ObjectCreatedAll, notification.ObjectRemovedAll)
	rule.AddFilterSuffix(".jpg")
	var config notification.Configuration
	config.AddQueue(rule)
	must(t, c.SetBucketNotification(ctx, bucket, config))

	put, err := c.PutObject(ctx, bucket, "put.jpg", strings.NewReader("content"), 7, minio.PutObjectOptions{})
	must(t, err)
	copied, err := c.CopyObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: "copy.jpg"}, minio.CopySrcOptions{Bucket: bucket, Object: "put.jpg"})
	must(t, err)
	core := minio.Core{Client: c}
	upload, err := core.NewMultipartUpload(ctx, bucket, "parts.jpg", minio.PutObjectOptions{})
	must(t, err)
	part, err := core.PutObjectPart(ctx, bucket, "parts.jpg", upload, 1, strings.NewReader("content"), 7, minio.PutObjectPartOptions{})
	must(t, err)
	joined, err := core.CompleteMultipartUpload(ctx, bucket, "parts.jpg", upload, []minio.CompletePart{{PartNumber: 1, ETag: part.ETag}}, minio.PutObjectOptions{})
	must(t, err)
	missing := map[string]bool{
		fmt.Sprintln("ObjectCreated:Put", "put.jpg", 7, put.ETag, put.VersionID):                             true,
		fmt.Sprintln("ObjectCreated:Put", "copy.jpg", 7, put.ETag, copied.VersionID):                         true,
		fmt.Sprintln("ObjectCreated:CompleteMultipartUpload", "parts.jpg", 7, joined.ETag, joined.VersionID): true,
	}
	for len(missing) > 0 {
		e := testwait.Receive(t, patience, fmt.Sprint("the events ", missing), events)
		got := fmt.Sprintln(e.EventName, e.S3.Object.Key, e.S3.Object.Size, e.S3.Object.ETag, e.S3.Object.VersionID)
		t.Log(got)
		delete(missing, got)
	}

	config, err = c.GetBucketNotification(ctx, bucket)
	must(t, err)
	must(t, config.RemoveQueueByArnEventsPrefixSuffix(rule.Arn, rule.Events, "", ".jpg"))
	must(t, c.SetBucketNotification(ctx, bucket, config))
}

func TestMCEvent(t *testing.T) {
	t.Parallel()
	if version, _ := exec.Command("mc", "--version").Output(); !strings.Contains(string(version), "MinIO") { // Midnight Commander has the same name.
		t.Skip("MinIO's mc is not in PATH: install minio-client from conda-forge")
	}
	const target, arn = "foci/mc-events", "arn:foci:sqs::mc:webhook"
	dir := t.TempDir()
	addWebhook(t, running, "mc")
	mc := func(args ...string) string { return program(t, dir, "mc", args...) }
	mc("alias", "set", "foci", "http://"+endpoint, pair.AccessKey, pair.SecretKey)
	mc("mb", target)
	if out, err := runProgram(t.Context(), dir, "mc", "event", "add", target, arn); err == nil || !strings.Contains(out, "--event put,delete") {
		t.Errorf("mc's default events include reads, but adding them gave %v: %s", err, out)
	}
	for range 2 {
		mc("event", "add", target, arn, "--event", "put,delete", "--suffix", ".jpg", "--ignore-existing")
	}
	mc("event", "add", target, arn, "--event", "put", "--prefix", "in/", "--suffix", ".png")
	mc("event", "rm", target, arn, "--event", "put", "--prefix", "in/", "--suffix", ".png")
	if out := mc("event", "ls", target); strings.Count(out, arn) != 1 || !strings.Contains(out, ".jpg") {
		t.Errorf("mc event ls printed %q, want only the rule for .jpg", out)
	}
	mc("event", "rm", target, "--force")
	if out := mc("event", "ls", target); strings.Contains(out, arn) {
		t.Errorf("mc event ls printed %q, want no rules", out)
	}
}
