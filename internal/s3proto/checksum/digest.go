package checksum

import (
	"encoding/base64"
	"hash"
	"io"

	"github.com/foci-store/foci/internal/s3proto/md5batch"
)

// Digest reads content and computes its MD5, which is the ETag of an object, and optionally one other
// checksum.
type Digest struct {
	from *md5batch.Reader
	kind Algorithm
	sum  hash.Hash // sum computes the requested checksum. It is nil if none was requested.
	kept hash.Hash // kept is the hash that computes the Default checksum. It is nil unless Keep has enabled it.
	Size int64     // bytes that were read
}

// NewDigest returns a Digest that reads from r. If kind is "", it computes only the MD5.
func NewDigest(r io.Reader, kind Algorithm) *Digest {
	d := &Digest{from: md5batch.NewReader(r), kind: kind}
	if kind != "" {
		d.sum = kind.New()
	}
	return d
}

// Default is the algorithm that is used when the client does not request one.
const Default = CRC64NVME

// Keep makes d also compute the default checksum. Call it before the first Read.
func (d *Digest) Keep() {
	if d.kind != Default {
		d.kept = Default.New()
	}
}

// Kept returns the default checksum in base64. Keep must have been called.
func (d *Digest) Kept() string {
	if d.kept == nil {
		return d.Sum()
	}
	return Encode(d.kept)
}

// Stored returns the checksum to store with the content: the requested one, or else the default
// one, which requires an earlier call of Keep.
func (d *Digest) Stored() (kind Algorithm, sum string) {
	if d.kind != "" {
		return d.kind, d.Sum()
	}
	return Default, d.Kept()
}

// Read implements io.Reader.
func (d *Digest) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	if d.sum != nil {
		d.sum.Write(p[:n])
	}
	if d.kept != nil {
		d.kept.Write(p[:n])
	}
	d.Size += int64(n)
	return n, err
}

// MD5 returns the MD5 of the bytes read so far.
func (d *Digest) MD5() []byte { return d.from.Sum() }

// MD5Is reports whether text equals the base64-encoded MD5 of the bytes read so far.
func (d *Digest) MD5Is(text string) bool {
	return base64.StdEncoding.EncodeToString(d.MD5()) == text
}

// Sum returns the requested checksum in base64, or "" if no algorithm was requested.
func (d *Digest) Sum() string {
	if d.sum == nil {
		return ""
	}
	return Encode(d.sum)
}
