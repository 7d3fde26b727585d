package bucketlayout

import (
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// SetDefaultCompression sets the compression of new buckets and file systems, and of the existing buckets for which
// [client.Client.HasBucket] is false. Other buckets do not change. The reason, of up to 200 bytes, is recorded in the layout history.
//
// SetDefaultCompression requires administrator rights and a majority of the keepers.
func SetDefaultCompression(ctx context.Context, c *client.Client, setting client.Compression, why string) error {
	stored := layout.Compression(setting)
	if stored == layout.NeverCompressed {
		return stored.UnknownError()
	}
	if err := stored.Check(); err != nil {
		return err
	}
	return changeSetting(ctx, c, &status.ChangeRequest{DefaultCompression: stored, Why: why})
}
