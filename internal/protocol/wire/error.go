package wire

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxErrorText is the most text that an error carries over the wire.
const MaxErrorText = 1024

// Error is a [foci.Error] on the wire: the head of a reply with the error flag.
type Error struct {
	Kind       foci.Kind
	Epoch      foci.Epoch // Epoch is the replica's layout epoch, set with StaleLayout.
	RetryAfter time.Duration
	Text       string
	From       foci.NodeID // the node that failed, when a relay passes the error on; zero: the sender
	Overload   Overload    // Overload is set with Busy. It is omitted from the encoding when zero.
}

// Overload says which kind of overload made a node refuse a request. Zero means that the
// refusal has another reason, or that the node does not report it.
type Overload uint8

// The kinds of overload. After either of them a client sends the node fewer long bodies at a time.
const (
	MemoryFull Overload = 1 // The memory for requests is used up.
	QueueFull  Overload = 2 // The node is storing bodies, and its queue has no place for this one.
)

// Append encodes.
func (e *Error) Append(b []byte) []byte {
	b = codec.AppendU64(append(b, byte(e.Kind)), uint64(e.Epoch))
	b = codec.AppendU32(b, uint32(min(e.RetryAfter/time.Millisecond, 1<<31)))
	b = codec.AppendString(b, e.Text[:min(len(e.Text), MaxErrorText)])
	b = append(b, e.From[:]...)
	if e.Overload != 0 {
		b = append(b, byte(e.Overload))
	}
	return b
}

// Decode decodes. An unknown kind becomes Internal.
func (e *Error) Decode(r *codec.Reader) {
	e.Kind = foci.Kind(r.U8())
	if e.Kind >= foci.NumKinds {
		e.Kind = foci.Internal
	}
	e.Epoch = foci.Epoch(r.U64())
	e.RetryAfter = time.Duration(r.U32()) * time.Millisecond
	e.Text = r.String(MaxErrorText)
	r.Fixed(e.From[:])
	if e.Overload = 0; r.More() {
		e.Overload = Overload(r.U8())
	}
}
