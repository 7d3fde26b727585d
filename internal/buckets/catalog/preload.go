package catalog

import (
	"context"
	"sync"
)

// Preload starts goroutines in wg that fill the caches. They load the state that every get of an object needs, and
// optionally the state for puts. They write nothing, and ignore errors.
func (c *Catalog) Preload(ctx context.Context, wg *sync.WaitGroup, bucket string, forPuts bool) {
	wg.Go(func() { _, _ = c.Policy(ctx, bucket) })
	wg.Go(func() { _, _ = c.Rules(ctx, bucket) })
	if !forPuts {
		return
	}
	wg.Go(func() { _ = c.RequireBucket(ctx, bucket) })
	wg.Go(func() { _, _ = c.needsMigration(ctx, bucket) })
	if !c.DefaultEncryption(bucket).IsZero() {
		wg.Go(func() { _, _ = c.Setting(ctx, bucket, Encryption) })
	}
}
