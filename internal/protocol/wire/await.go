package wire

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxAwait is the longest that a replica lets an Await wait.
const MaxAwait = 20 * time.Second

// Await is a long poll. The replica responds when it has a transaction of the
// object newer than After, or when Wait has elapsed.
type Await struct {
	Target
	ID    foci.ID
	After foci.Version
	Wait  time.Duration // at most MaxAwait, whole milliseconds
	Scope
}

// Append appends the binary encoding to b.
func (a *Await) Append(b []byte) []byte {
	b = codec.AppendVersion(append(a.append(b), a.ID[:]...), a.After)
	return a.appendScope(codec.AppendU32(b, uint32(a.Wait/time.Millisecond)))
}

// Decode reads the encoding that Append writes.
func (a *Await) Decode(r *codec.Reader) {
	a.decode(r)
	r.Fixed(a.ID[:])
	a.After = r.Version()
	a.Wait = min(time.Duration(r.U32())*time.Millisecond, MaxAwait)
	a.decodeScope(r)
}

// About returns the ID of the object.
func (a *Await) About() foci.ID { return a.ID }

func (a *Await) needs() Need { return a.reads(a.ID) }

// Awaited is the response to Await.
type Awaited struct {
	Epoch  foci.Epoch
	Newest foci.Version // the replica's newest version; not newer than After on timeout
}

// Append appends the binary encoding to b.
func (a *Awaited) Append(b []byte) []byte {
	return codec.AppendVersion(codec.AppendU64(b, uint64(a.Epoch)), a.Newest)
}

// Decode reads the encoding that Append writes.
func (a *Awaited) Decode(r *codec.Reader) {
	a.Epoch = foci.Epoch(r.U64())
	a.Newest = r.Version()
}
