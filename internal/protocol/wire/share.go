package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Limits of a [SignLink] request, in bytes.
const (
	MaxEndpoint  = 300
	MaxVersionID = 64
)

// SignLink asks a node that serves S3 for a presigned URL that reads one object. The body of the response
// is JSON. The request is never relayed, because the link is tied to the requester's certificate.
type SignLink struct {
	Name      foci.Name
	VersionID string // VersionID is empty for a link to the current version.
	Endpoint  string // Endpoint is empty if the node should use its own address.
	Seconds   uint32 // Seconds is the lifetime of the link.
	// Probe asks only whether the node could sign for the endpoint. The node signs nothing.
	Probe bool
}

// Append appends the binary encoding to b.
func (s *SignLink) Append(b []byte) []byte {
	for _, text := range [...]string{s.Name.Bucket, s.Name.Key, s.VersionID, s.Endpoint} {
		b = codec.AppendString(b, text)
	}
	return codec.AppendBool(codec.AppendU32(b, s.Seconds), s.Probe)
}

// Decode reads the encoding that Append writes.
func (s *SignLink) Decode(r *codec.Reader) {
	s.Name.Bucket, s.Name.Key = r.String(foci.MaxBucketLen), r.String(foci.MaxKeyLen)
	s.VersionID, s.Endpoint = r.String(MaxVersionID), r.String(MaxEndpoint)
	s.Seconds, s.Probe = r.U32(), r.Bool()
}

func (s *SignLink) needs() Need { return Need{Op: rights.Read, Bucket: s.Name.Bucket, Verb: "share"} }
