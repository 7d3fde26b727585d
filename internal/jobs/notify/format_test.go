package notify

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestOnlyAdministratorsRulesNameTheWriter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, writer := newRig(t, "writers"), foci.Writer{Name: "bob", Key: "deploy", Via: foci.ViaS3}
		ctx := peer.WithWriter(t.Context(), writer)
		wantWriter := func(want foci.Writer, key string) {
			t.Helper()
			must(r.s.Put(ctx, r.name(key), strings.NewReader("content"), 7, client.PutOptions{}))(t)
			events := r.want("Put " + key)
			must(r.s.Remove(ctx, r.name(key)))(t)
			for _, e := range append(events, r.want("Delete "+key)...) {
				if e.Writer != want || e.UserIdentity.PrincipalID != want.Name {
					t.Errorf("the event %+v should name the writer %q", e, want)
				}
			}
		}
		r.start(notification.Rule{})
		wantWriter(foci.Writer{}, "a")
		r.owner = job.Owner{}
		r.start(notification.Rule{Prefix: "b"})
		wantWriter(writer, "b")
	})
}

// The expected texts follow the messages of MinIO's release of 2025-01-20.
func TestMinIOFormat(t *testing.T) {
	e := event{
		name: notification.Put, key: "dir/a b+é.pdf", size: new(int64(3)), etag: "e", writer: foci.Writer{Name: "bob", Via: foci.ViaS3},
		attributes: &objmeta.Attributes{ContentType: "application/pdf", CacheControl: "no-cache", Metadata: map[string]string{"color": "red"}},
	}
	minio := &notification.Rule{ARN: "arn:minio:sqs::SCAN:webhook"}
	admins, users := &job.Job{Bucket: "bkt"}, &job.Job{Bucket: "bkt", Owner: job.Owner{Name: "alice"}}
	for _, c := range []struct {
		text      string
		isPrivate bool
	}{
		{`{"EventName":"s3:ObjectCreated:Put","Key":"bkt/dir/a b+é.pdf","Records":[{"eventVersion":"2.0","eventSource":"minio:s3","awsRegion":"",`, false},
		{`"eventName":"s3:ObjectCreated:Put"`, false},
		{`"key":"dir%2Fa+b%2B%C3%A9.pdf","size":3,`, false},
		{`"source":{"host":`, false},
		{`"userIdentity":{"principalId":"bob"},"requestParameters":{"principalId":"bob","region":"",`, true},
		{`"contentType":"application/pdf","userMetadata":{"X-Amz-Meta-Color":"red","cache-control":"no-cache","content-type":"application/pdf"}`, true},
	} {
		if body := e.encode(admins, minio); !json.Valid(body) || !strings.Contains(string(body), c.text) {
			t.Errorf("%s lacks %s", body, c.text)
		}
		if body := e.encode(users, minio); strings.Contains(string(body), c.text) == c.isPrivate {
			t.Errorf("a user's rule sends %s, in which %s is wrong or missing", body, c.text)
		}
	}
	if body := string(e.encode(admins, &notification.Rule{ARN: notification.ARN("SCAN", "webhook")})); !strings.HasPrefix(body, `{"Records":`) || strings.Contains(body, "application/pdf") {
		t.Errorf("a rule with an ARN of Foci sends %s", body)
	}
}
