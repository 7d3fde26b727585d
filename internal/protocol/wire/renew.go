package wire

import "github.com/foci-store/foci/internal/protocol/codec"

// The limits of a renewal: the sizes in bytes of a public key and a certificate, and the number of
// authorities that can be trusted at once.
const (
	MaxPublicKey   = 512
	MaxCertificate = 8 << 10
	MaxAuthorities = 8
)

// Renew asks for a certificate for PublicKey, with the identity and rights that
// the requester has authenticated on this channel.
type Renew struct {
	PublicKey []byte // PKIX, DER
}

// Append appends the binary encoding to b.
func (q *Renew) Append(b []byte) []byte { return codec.AppendBytes(b, q.PublicKey) }

// Decode reads the encoding that Append writes.
func (q *Renew) Decode(r *codec.Reader) { q.PublicKey = r.Bytes(MaxPublicKey) }

// Renewed is the response to Renew.
type Renewed struct {
	Certificate []byte   // DER
	Authorities [][]byte // the responder's trusted authorities, in order, as DER
}

// Append appends the binary encoding to b.
func (a *Renewed) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendBytes(b, a.Certificate), uint32(len(a.Authorities)))
	for _, c := range a.Authorities {
		b = codec.AppendBytes(b, c)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (a *Renewed) Decode(r *codec.Reader) {
	a.Certificate = r.Bytes(MaxCertificate)
	for range r.Count(MaxAuthorities, 4) {
		a.Authorities = append(a.Authorities, r.Bytes(MaxCertificate))
	}
}
