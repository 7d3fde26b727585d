package declare

import (
	"cmp"
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// compression is the value of the "compress" setting.
type compression client.Compression

const compressAll = compression(client.CompressionAll)

// compressionOf converts a setting that the client reports. An empty setting means off.
func compressionOf(c client.Compression) compression {
	return compression(cmp.Or(c, client.CompressionOff))
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (c *compression) UnmarshalText(text []byte) error {
	parsed, err := client.ParseCompression(string(text))
	if err != nil { // The client's error quotes the value, which could be a misplaced secret.
		return invalid("want on, off or all")
	}
	*c = compression(parsed)
	return nil
}

// compressesEncrypted reports whether the bucket both compresses and encrypts new objects by default.
func (b *bucket) compressesEncrypted() bool { return b.Compress == compressAll && b.Encryption != "" }

// planCompression must precede [bucketChange.planEncryption]. Otherwise a change that ends the compression setting
// "all" and also turns encryption on would compress encrypted objects between the two steps.
func (b *bucketChange) planCompression(context.Context) error {
	if b.next.compressesEncrypted() && !b.old.compressesEncrypted() {
		b.risk("the compressed lengths of new objects reveal something about their encrypted content")
	}
	to := b.next.Compress
	if to == b.old.Compress && !b.pins("compress") {
		return nil
	}
	b.add(protectionPhase(to != compressAll), func(ctx context.Context) error {
		if b.isNew() && compressionOf(b.p.cl.Bucket(b.name).Compression) == to {
			return nil // The new bucket already has the declared setting as its default.
		}
		return b.p.batching().SetBucket(ctx, b.name, client.BucketSettings{Compression: client.Compression(to)})
	})
	return b.fail("compress", layout.Compression(to).Check())
}
