package access

import (
	"net/url"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// MayLearnOfAbsence fails with AccessDenied unless a read may report that a key does not exist. As in AWS, the client
// must be allowed to list the bucket with that key as the prefix. A policy that denies reading the key also hides
// whether the key exists.
func (c *Checker) MayLearnOfAbsence(n foci.Name) error {
	if err := c.NotDeniedOn("GetObject", "", n, new(objmeta.Attributes)); err != nil {
		return err
	}
	return c.MayList(n, "ListObjects")
}

// MayList fails with AccessDenied unless the client may perform the listing op with the key as the prefix.
func (c *Checker) MayList(n foci.Name, op string) error {
	listing := *c.req
	listing.Bucket, listing.Key = n.Bucket, ""
	listing.Op, listing.Query = &s3op.Operation{Name: op}, url.Values{"prefix": {n.Key}}
	lister := NewChecker(&listing, c.catalog, c.uploads)
	return lister.May(rights.Read, listing.Op.Name, "", n.Bucket, "")
}
