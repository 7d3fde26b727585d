package foci

import (
	"encoding/binary"
	"encoding/hex"
	"strings"
)

// TraceParent is a parsed W3C Trace Context traceparent header. It identifies the caller's span
// that an operation belongs to.
type TraceParent struct {
	Trace   [16]byte
	Span    [8]byte
	Sampled bool
}

// ParseTraceParent parses "00-TRACE-SPAN-FLAGS". For later versions of the header it parses the
// same four fields and ignores the rest. It fails with [Invalid] if s is malformed.
func ParseTraceParent(s string) (p TraceParent, err error) {
	parts := strings.Split(s, "-")
	if len(parts) >= 4 && len(parts[0]) == 2 && len(parts[1]) == 32 && len(parts[2]) == 16 && len(parts[3]) == 2 &&
		parts[0] != "ff" && (parts[0] != "00" || len(parts) == 4) && strings.ToLower(s) == s {
		var version, flags [1]byte
		_, e0 := hex.Decode(version[:], []byte(parts[0]))
		_, e1 := hex.Decode(p.Trace[:], []byte(parts[1]))
		_, e2 := hex.Decode(p.Span[:], []byte(parts[2]))
		_, e3 := hex.Decode(flags[:], []byte(parts[3]))
		if e0 == nil && e1 == nil && e2 == nil && e3 == nil && p.Trace != [16]byte{} && p.Span != [8]byte{} {
			p.Sampled = flags[0]&1 == 1
			return p, nil
		}
	}
	return TraceParent{}, Errorf(Invalid, "traceparent %q: want 00-TRACE-SPAN-FLAGS, with 32, 16 and 2 hexadecimal digits", Clip(s))
}

// ID returns the TraceID for the operations of this trace, derived from the last 64 bits of
// p.Trace. If the trace is sampled, the ID turns on recording of every step.
func (p *TraceParent) ID() TraceID {
	id := TraceID(binary.BigEndian.Uint64(p.Trace[8:])) &^ 1
	if id == 0 {
		id = 2 // The ID 0 is reserved to mean "no trace".
	}
	if p.Sampled {
		id = id.Note()
	}
	return id
}
