package wire

import "github.com/foci-store/foci/internal/protocol/codec"

// Limits of an [OpenSecret] request.
const (
	MaxGatewayCopies = 16
	maxDestination   = 64
	maxBinding       = 4096
	maxSealedSecret  = 64 << 10
)

// OpenSecret asks a node to decrypt the secret of a destination. The body of the response is the secret as
// a JSON string in base64. The node reveals neither the gateway key nor the secret of an S3 user.
type OpenSecret struct {
	Destination string   // Destination is the destination's name.
	Binding     string   // Binding is the kind and the address for which the secret was sealed.
	GatewayKey  [][]byte // GatewayKey lists the sealed copies of the private key that opens the secret.
	Sealed      []byte
}

// Append appends the binary encoding to b.
func (o *OpenSecret) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendString(codec.AppendString(b, o.Destination), o.Binding), uint32(len(o.GatewayKey)))
	for _, sealed := range o.GatewayKey {
		b = codec.AppendBytes(b, sealed)
	}
	return codec.AppendBytes(b, o.Sealed)
}

// Decode reads the encoding that Append writes.
func (o *OpenSecret) Decode(r *codec.Reader) {
	o.Destination, o.Binding, o.GatewayKey = r.String(maxDestination), r.String(maxBinding), nil
	for range r.Count(MaxGatewayCopies, 4) {
		o.GatewayKey = append(o.GatewayKey, r.Bytes(maxKeyField))
	}
	o.Sealed = r.Bytes(maxSealedSecret)
}
