package wire

import "github.com/foci-store/foci/internal/protocol/codec"

// Keep carries a message between the keepers of the layout in its body, and the answer in
// that of the reply. Package layout/keeper says what they are.
type Keep struct{ Empty }

// MaxChange is the length of a Change's request, in bytes: a new weight for each of some
// thousands of backends.
const MaxChange = 1 << 20

// Change asks a node to change the layout, for an administrator. The body of the reply is a
// status.Change as JSON.
type Change struct {
	Plan    bool   // only say what would move
	Request []byte // a status.ChangeRequest as JSON
}

// Append encodes.
func (c *Change) Append(b []byte) []byte {
	return codec.AppendBytes(codec.AppendBool(b, c.Plan), c.Request)
}

// Decode decodes. Request aliases the message.
func (c *Change) Decode(r *codec.Reader) { c.Plan, c.Request = r.Bool(), r.Bytes(MaxChange) }
