package catalog

import (
	"context"
	"fmt"
	"iter"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Buckets is like [client.Session.MatchingBuckets], but concurrent calls with the same arguments share their reads. The
// listing is never stale: it reflects every creation and removal that completed before the call. The caller must not modify
// the buckets.
func (c *Catalog) Buckets(ctx context.Context, patterns []string, after string) iter.Seq2[*client.Bucket, error] {
	return func(yield func(*client.Bucket, error) bool) {
		for after := after; ; {
			key := fmt.Sprintf("%q %q", patterns, after)
			page, err := c.listings.Do(ctx, key, func(ctx context.Context) ([]client.Bucket, error) {
				return c.bucketPage(ctx, patterns, after)
			})
			for i := range page {
				if !yield(&page[i], nil) {
					return
				}
			}
			if err != nil {
				yield(nil, err)
			}
			if err != nil || len(page) < wire.MaxBuckets {
				return
			}
			after = page[len(page)-1].Name
		}
	}
}

// bucketPage returns at most as many buckets as a node reports at a time.
func (c *Catalog) bucketPage(ctx context.Context, patterns []string, after string) (page []client.Bucket, _ error) {
	for b, err := range c.session.MatchingBuckets(ctx, patterns, after) {
		if err != nil {
			return page, err
		}
		page = append(page, b)
		if len(page) == wire.MaxBuckets {
			break
		}
	}
	return page, nil
}
