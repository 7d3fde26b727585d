package access

import (
	"context"
	"net/http"
	"time"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/s3op"
)

// maxCondition limits a value of [Checker.Conditions], in bytes.
const maxCondition = 512

// Conditions returns the values of the condition keys that describe the client and its connection, for [MayStillList].
func (c *Checker) Conditions() map[string]string {
	all := map[string]string{iam.TLSVersion: c.tlsVersion()}
	for _, key := range [...]string{"aws:sourceip", "aws:securetransport", "aws:useragent", "aws:referer"} {
		if value, ok := c.value(new(access), key); ok {
			all[key] = value[:min(len(value), maxCondition)]
		}
	}
	return all
}

// MayStillList fails with AccessDenied unless a client could list a whole bucket at present, in a request with the
// given [Checker.Conditions].
func MayStillList(ctx context.Context, buckets *catalog.Catalog, client *account.Client, conditions map[string]string, bucket string) error {
	r := &request.Request{HTTP: new(http.Request).WithContext(ctx), Now: time.Now, Bucket: bucket, Op: &s3op.Operation{Name: "ListObjects"}, Client: client}
	c := Checker{req: r, catalog: buckets, earlier: conditions}
	return c.May(rights.Read, r.Op.Name, "", bucket, "")
}
