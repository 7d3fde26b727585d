package access

import (
	"context"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// maxCondition limits a value of [Checker.Conditions], in bytes.
const maxCondition = 512

// Owner returns the client as the owner of a notification rule or an access log. The owner's conditions describe the
// client and its connection, for [MayStillList].
func (c *Checker) Owner() job.Owner {
	client := c.req.Client
	return job.Owner{Name: client.Name, Rights: client.Rights.String(), Key: client.Identity.KeyID, KeyName: client.Identity.Key, Conditions: c.Conditions()}
}

// Conditions returns the values of the condition keys that describe the client and its connection.
func (c *Checker) Conditions() map[string]string {
	all := map[string]string{iam.TLSVersion: c.tlsVersion()}
	for _, key := range [...]string{"aws:sourceip", "aws:securetransport", "aws:useragent", "aws:referer"} {
		if value, ok := c.value(new(access), key); ok {
			all[key] = value[:min(len(value), maxCondition)]
		}
	}
	return all
}

// MayStillList fails with AccessDenied unless a client would still be allowed to list a whole bucket, in a request with
// the given [Checker.Conditions].
func MayStillList(ctx context.Context, buckets *catalog.Catalog, client *account.Client, conditions map[string]string, bucket string) error {
	return mayStill(ctx, buckets, client, conditions, "ListObjects", foci.Name{Bucket: bucket})
}

// MayStillPut is like [MayStillList] for a PutObject request whose only optional header is If-None-Match.
func MayStillPut(ctx context.Context, buckets *catalog.Catalog, client *account.Client, conditions map[string]string, n foci.Name) error {
	return mayStill(ctx, buckets, client, conditions, "PutObject", n)
}

func mayStill(ctx context.Context, buckets *catalog.Catalog, client *account.Client, conditions map[string]string, call string, n foci.Name) error {
	r := &request.Request{
		HTTP: new(http.Request).WithContext(ctx), Now: time.Now,
		Bucket: n.Bucket, Key: n.Key, Op: &s3op.Operation{Name: call}, Client: client,
	}
	r.HTTP.Header = http.Header{"If-None-Match": {"*"}}
	c := Checker{req: r, catalog: buckets, earlier: conditions}
	return c.May(RightFor(call), call, "", n.Bucket, n.Key)
}
