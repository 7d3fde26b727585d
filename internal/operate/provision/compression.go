package provision

import (
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
)

// compressionRecord holds the default compression that was last applied.
type compressionRecord struct {
	Compress client.Compression `json:"compress"`
}

// defaultCompression sets the compression of new buckets, unless the same default has been applied before.
func (a applier) defaultCompression(ctx context.Context, c client.Compression) error {
	const key = "compression"
	records := declared[compressionRecord](a.session, "")
	last, version, err := records.Get(ctx, key)
	if err != nil || last.Compress == c {
		return err
	}
	if err := bucketlayout.SetDefaultCompression(ctx, a.session.Client(), c, "the declared default"); err != nil {
		return err
	}
	_, err = records.Put(ctx, key, compressionRecord{c}, version)
	return err
}
