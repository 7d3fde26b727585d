package wire

import "github.com/foci-store/foci/internal/protocol/codec"

// Keep carries a message between layout keepers, the nodes that agree on the
// layout. The message is the request's body, and the response is the reply's
// body. Package keeper defines both.
type Keep struct{ Empty }

// MaxChange is the maximum size of Change.Request in bytes, enough to reweight
// thousands of backends.
const MaxChange = 1 << 20

// Change asks a node to change the layout, for an administrator. The body of the reply is a
// status.Change as JSON.
type Change struct {
	Plan    bool   // dry run: only report what would move
	Request []byte // a status.ChangeRequest as JSON
}

// Append appends the binary encoding to b.
func (c *Change) Append(b []byte) []byte {
	return codec.AppendBytes(codec.AppendBool(b, c.Plan), c.Request)
}

// Decode reads the encoding that Append writes. Request aliases the message.
func (c *Change) Decode(r *codec.Reader) { c.Plan, c.Request = r.Bool(), r.Bytes(MaxChange) }
