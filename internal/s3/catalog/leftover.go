package catalog

import "context"

// Scope is the argument of [Catalog.RequireMigrated].
type Scope struct{ Bucket, Key string }

// RequireMigrated is [Catalog.RequireBucketMigrated].
func (c *Catalog) RequireMigrated(ctx context.Context, scope Scope) error {
	return c.RequireBucketMigrated(ctx, scope.Bucket)
}
