package wire

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxErrorText is the maximum length of an error's text on the wire.
const MaxErrorText = 1024

// Error is the wire form of a [foci.Error]. It is the header of a reply that has the error flag set.
type Error struct {
	Kind       foci.Kind
	Epoch      foci.Epoch // Epoch is the replica's layout epoch, set with StaleLayout.
	RetryAfter time.Duration
	Text       string
	From       foci.NodeID // the node that failed, if a relay forwards the error; zero means the sender failed
	Overload   Overload    // Overload is set with Busy. It is omitted from the encoding when zero.
	OverQuota  OverQuota   // OverQuota is set if a quota has refused the request. It is omitted from the encoding when empty.
	Cause      Cause       // Cause identifies other refusals. It is omitted from the encoding when zero.
	// Field and Command are those of [foci.Error]. They are omitted from the encoding when both are empty.
	Field, Command string
}

// Cause identifies a refusal that its kind does not describe precisely enough. A receiver ignores
// values that it does not know.
type Cause uint8

// The causes.
const (
	CauseNoSpace    Cause = 1 // [foci.ErrNoSpace]
	CauseFileSystem Cause = 2 // [foci.ErrFileSystem]
	CauseLocked     Cause = 3 // [foci.ErrLocked]
	CauseNoReserve  Cause = 4 // [foci.ErrNoReserve]
	CauseProtocol   Cause = 5 // The text names both sides' protocols, and the side to upgrade.
	CauseClock      Cause = 6 // The clocks differ too much for a handshake.
)

// Overload says which kind of overload made a node refuse a request. Zero means that the
// refusal has another reason, or that the node does not report it.
type Overload uint8

// The kinds of overload. A client that receives either kind sends fewer large bodies to the node
// concurrently.
const (
	MemoryFull Overload = 1 // The memory for requests is used up.
	QueueFull  Overload = 2 // The node is still storing bodies, but its queue is too full to accept this request.
)

// Append appends the binary encoding to b.
func (e *Error) Append(b []byte) []byte {
	b = codec.AppendU64(append(b, byte(e.Kind)), uint64(e.Epoch))
	b = codec.AppendU32(b, uint32(min(e.RetryAfter/time.Millisecond, 1<<31)))
	b = codec.AppendString(b, e.Text[:min(len(e.Text), MaxErrorText)])
	b = append(b, e.From[:]...)
	hasFacts := e.Field != "" || e.Command != ""
	hasCause := e.Cause != 0 || hasFacts
	if e.Overload != 0 || e.OverQuota != "" || hasCause {
		b = append(b, byte(e.Overload))
	}
	if e.OverQuota != "" || hasCause {
		b = codec.AppendBool(b, e.OverQuota != "")
	}
	if e.OverQuota != "" {
		b = codec.AppendString(b, string(e.OverQuota[:min(len(e.OverQuota), MaxErrorText)]))
	}
	if hasCause {
		b = append(b, byte(e.Cause))
	}
	if hasFacts {
		b = codec.AppendString(codec.AppendBool(b, true), e.Field[:min(len(e.Field), MaxErrorText)])
		b = codec.AppendString(b, e.Command[:min(len(e.Command), MaxErrorText)])
	}
	return b
}

// Decode reads the encoding that Append writes. An unknown kind becomes Internal.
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
	e.OverQuota = ""
	if r.More() && r.U8() == 1 {
		e.OverQuota = OverQuota(r.String(MaxErrorText))
	}
	if e.Cause = 0; r.More() {
		e.Cause = Cause(r.U8())
	}
	e.Field, e.Command = "", ""
	if r.More() && r.U8() == 1 {
		e.Field, e.Command = r.String(MaxErrorText), r.String(MaxErrorText)
	}
}
