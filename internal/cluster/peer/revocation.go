package peer

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

type ordinaryKey struct{}

// Ordinary returns a context whose writes never use the room that a full disk keeps for revocations. Use it for a write
// that only adds access, and for the requests of S3 users, so that neither can use up that room.
func Ordinary(ctx context.Context) context.Context {
	return context.WithValue(ctx, ordinaryKey{}, true)
}

// IsRevocation reports whether a write may use the room for revocations.
func IsRevocation(ctx context.Context, n foci.Name) bool {
	return reserved.MayRevoke(n) && ctx.Value(ordinaryKey{}) == nil
}
