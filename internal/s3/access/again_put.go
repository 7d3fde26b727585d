package access

import (
	"context"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/s3op"
)

// MayStillPut is like [MayStillList] for a PutObject request without optional headers.
func MayStillPut(ctx context.Context, buckets *catalog.Catalog, client *account.Client, conditions map[string]string, n foci.Name) error {
	r := &request.Request{
		HTTP: new(http.Request).WithContext(ctx), Now: time.Now,
		Bucket: n.Bucket, Key: n.Key, Op: &s3op.Operation{Name: "PutObject"}, Client: client,
	}
	c := Checker{req: r, catalog: buckets, earlier: conditions}
	return c.May(rights.Write, r.Op.Name, "", n.Bucket, n.Key)
}
