package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxPulled is the most objects in one Pull.
const MaxPulled = 1024

// Pull asks a replica for all that it has of some objects and chunks. A backend fills
// itself so.
type Pull struct {
	Target
	From foci.Version // of the first object: what is older is there already
	IDs  []foci.ID
	Part PullPart
}

// PullPart says which part of the logs is wanted.
type PullPart uint8

// The parts. Earlier programs do not know the field: they ask for all, and answer with it.
const (
	PullAll     PullPart = iota
	PullObjects          // the logs of objects; those of chunks are empty in the answer
	PullOutline          // these logs without payloads
)

// Append encodes.
func (p *Pull) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendVersion(p.append(b), p.From), uint32(len(p.IDs)))
	for i := range p.IDs {
		b = append(b, p.IDs[i][:]...)
	}
	return append(b, byte(p.Part))
}

// Decode decodes.
func (p *Pull) Decode(r *codec.Reader) {
	p.decode(r)
	p.From = r.Version()
	p.IDs = make([]foci.ID, r.Count(MaxPulled, len(foci.ID{})))
	for i := range p.IDs {
		r.Fixed(p.IDs[i][:])
	}
	if p.Part = PullAll; r.More() {
		p.Part = PullPart(r.U8())
	}
	if p.Part > PullOutline {
		r.Fail()
	}
}

// About is zero: the request is for the backend that the target names.
func (p *Pull) About() foci.ID { return foci.ID{} }

// Pulled has the logs of the first objects of a Pull, one for each, in its order. Every
// entry has its whole payload, or none if the outline was asked for; the payloads follow
// each other in the body. If More of the last log is set, the next Pull goes on with it.
type Pulled struct {
	Epoch foci.Epoch
	Logs  []FetchReply
}

// Append encodes.
func (p *Pulled) Append(b []byte) []byte {
	b = codec.AppendU32(b, uint32(len(p.Logs)))
	for i := range p.Logs {
		b = p.Logs[i].Append(b)
	}
	return codec.AppendU64(b, uint64(p.Epoch)) // last, so that no log ends the message: its end may be missing
}

// Decode decodes.
func (p *Pulled) Decode(r *codec.Reader) {
	p.Logs = make([]FetchReply, 0, r.Count(MaxPulled, 29))
	for range cap(p.Logs) {
		var l FetchReply
		l.Decode(r)
		for i := range l.Entries {
			if e := &l.Entries[i]; e.Bytes != e.Length && e.Bytes != 0 {
				r.Fail()
			}
		}
		p.Logs = append(p.Logs, l)
	}
	p.Epoch = foci.Epoch(r.U64())
}
