package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxGenerations is the maximum number of backends in one message.
const MaxGenerations = 1024

// LogPos is a position in the log of a backend.
type LogPos struct {
	Segment uint64
	Offset  int64 // bytes
}

// IsStart reports whether p directly follows the 64-byte header of the first segment. A log that ends there has never
// held a record.
func (p LogPos) IsStart() bool { return p == LogPos{Segment: 1, Offset: 64} }

// Before reports whether the position comes earlier in the log than o.
func (p LogPos) Before(o LogPos) bool {
	return p.Segment < o.Segment || p.Segment == o.Segment && p.Offset < o.Offset
}

func (p LogPos) append(b []byte) []byte {
	return codec.AppendU64(codec.AppendU64(b, p.Segment), uint64(p.Offset))
}

func (p *LogPos) decode(r *codec.Reader) { p.Segment, p.Offset = r.U64(), int64(r.U64()) }

// Run is the part of a log that was written between opening the directory and closing it. A run ends where the next run
// begins.
type Run struct {
	ID    uint64 `json:"id,omitzero"` // ID is random, and is never zero.
	Began LogPos `json:"began,omitzero"`
}

// Runs lists the latest runs of a log, beginning with the newest run. The unused elements are zero.
type Runs [16]Run

func (runs *Runs) append(b []byte) []byte {
	used := runs[:]
	for len(used) > 0 && used[len(used)-1] == (Run{}) {
		used = used[:len(used)-1]
	}
	b = codec.AppendU32(b, uint32(len(used)))
	for _, run := range used {
		b = run.Began.append(codec.AppendU64(b, run.ID))
	}
	return b
}

func (runs *Runs) decode(r *codec.Reader) {
	for i := range r.Count(len(runs), 3*8) {
		runs[i].ID = r.U64()
		runs[i].Began.decode(r)
	}
}

// Generation describes one disk generation of a backend and its log position. Nodes
// exchange these to detect a disk that was replaced or rolled back.
type Generation struct {
	Backend foci.BackendID
	Birth   foci.Birth // Birth is the disk generation of the backend's directory.
	Opening uint64     // Opening is random, and changes whenever the directory is opened.
	End     LogPos     // End is the durable end of the log. It is zero while the directory is out of quorum.
	Runs    Runs       // Runs lists the runs that have written the log up to End, or is zero if they are unknown.
	// Verified is a sync point, which is the End field of an earlier response. It is zero unless the sender has
	// confirmed that its log contains that position.
	Verified LogPos
	New      bool // New reports that the directory has not taken part in a quorum yet.
}

const generationSize = 16 + 16 + 5*8 + 4 + 1 // without runs

func appendGenerations(b []byte, all []Generation) []byte {
	b = codec.AppendU32(b, uint32(len(all)))
	for i := range all {
		l := &all[i]
		b = codec.AppendU64(append(append(b, l.Backend[:]...), l.Birth[:]...), l.Opening)
		b = l.Verified.append(l.Runs.append(l.End.append(b)))
		b = codec.AppendBool(b, l.New)
	}
	return b
}

func decodeGenerations(r *codec.Reader, limit int) []Generation {
	all := make([]Generation, r.Count(limit, generationSize))
	for i := range all {
		l := &all[i]
		r.Fixed(l.Backend[:])
		r.Fixed(l.Birth[:])
		l.Opening = r.U64()
		l.End.decode(r)
		l.Runs.decode(r)
		l.Verified.decode(r)
		l.New = r.Bool()
	}
	return all
}

// Generations reports the sender's backends to another node for rollback detection,
// and asks what that node remembers about them.
type Generations struct {
	Founding    bool // the sender had only new backends when it was started
	Generations []Generation
}

// Append appends the binary encoding to b.
func (l *Generations) Append(b []byte) []byte {
	return appendGenerations(codec.AppendBool(b, l.Founding), l.Generations)
}

// Decode reads the encoding that Append writes.
func (l *Generations) Decode(r *codec.Reader) {
	l.Founding, l.Generations = r.Bool(), decodeGenerations(r, MaxGenerations)
}

// GenerationsReply is the response to Generations.
type GenerationsReply struct {
	Founding bool       // the responder had only new backends when it was started
	Epoch    foci.Epoch // Epoch is the epoch of the responder's layout.
	// Known lists the states that the responder remembers from other times that the backends' directories were opened,
	// with at most two for each backend.
	Known []Generation
}

// Append appends the binary encoding to b.
func (l *GenerationsReply) Append(b []byte) []byte {
	return appendGenerations(codec.AppendU64(codec.AppendBool(b, l.Founding), uint64(l.Epoch)), l.Known)
}

// Decode reads the encoding that Append writes.
func (l *GenerationsReply) Decode(r *codec.Reader) {
	l.Founding, l.Epoch, l.Known = r.Bool(), foci.Epoch(r.U64()), decodeGenerations(r, 2*MaxGenerations)
}
