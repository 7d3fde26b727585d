package scrub

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Place is a position in the log.
type Place struct {
	Segment uint64
	Offset  uint32
}

// Phase is a part of a pass.
type Phase uint8

// These are the phases of a pass.
const (
	Idle Phase = iota // between two passes
	Log               // the log is read
	Rows              // the index rows are compared with the log
	numPhases
)

// String returns the phase's name as shown in output.
func (p Phase) String() string {
	return [...]string{"idle", "log", "index", ""}[min(p, numPhases)]
}

// Cursor is a position among the rows of the index.
type Cursor struct {
	ID      foci.ID
	Version foci.Version
}

// State is the part of a scrub that survives a restart.
type State struct {
	Pass    uint64 // Pass is the number of the current or most recent pass, or 0 if there has been none.
	Phase   Phase
	Asked   bool          // the pass was requested, and pauses only for the rate limit
	Began   time.Duration // when the pass began, as time since 1970
	Ended   time.Duration // when the last complete pass ended; 0 if none has
	At      Place         // At is the next log position to read.
	End     Place         // End is the end of the log when the pass began.
	Total   int64         // Total is the size of the log up to End, in bytes.
	Done    int64         // Done is the number of those bytes that have been read.
	Rows    Cursor        // Rows is unused, but is part of the stored encoding.
	Records uint64        // Records counts the records verified in this pass.
	Bad     uint64        // Bad counts the corrupt records found in this pass.
}

// Append appends the encoded state to b.
func (s *State) Append(b []byte) []byte {
	b = codec.AppendBool(append(codec.AppendU64(b, s.Pass), byte(s.Phase)), s.Asked)
	b = codec.AppendU64(codec.AppendU64(b, uint64(s.Began)), uint64(s.Ended))
	for _, p := range []Place{s.At, s.End} {
		b = codec.AppendU32(codec.AppendU64(b, p.Segment), p.Offset)
	}
	b = codec.AppendU64(codec.AppendU64(b, uint64(s.Total)), uint64(s.Done))
	b = codec.AppendVersion(append(b, s.Rows.ID[:]...), s.Rows.Version)
	return codec.AppendU64(codec.AppendU64(b, s.Records), s.Bad)
}

// Decode reads a state from r, and sets an error on r if the state is invalid.
func (s *State) Decode(r *codec.Reader) {
	s.Pass, s.Phase, s.Asked = r.U64(), Phase(r.U8()), r.Bool()
	s.Began, s.Ended = time.Duration(r.I64()), time.Duration(r.I64())
	for _, p := range []*Place{&s.At, &s.End} {
		*p = Place{r.U64(), r.U32()}
	}
	s.Total, s.Done = r.I64(), r.I64()
	r.Fixed(s.Rows.ID[:])
	s.Rows.Version = r.Version()
	s.Records, s.Bad = r.U64(), r.U64()
	if s.Phase >= numPhases || s.Began < 0 || s.Ended < 0 || s.Total < 0 || s.Done < 0 || s.Pass == 0 && s.Phase != Idle {
		r.Fail()
	}
}
