package foci

import (
	"fmt"
	"strconv"
)

// TraceID identifies an operation across all processes that take part in it. If the ID is odd, the
// processes record every step of the operation. If it is even, they record only slow requests and
// resends. Zero means no trace.
type TraceID uint64

// Noted reports whether processes record every step of the operation with this ID.
func (t TraceID) Noted() bool { return t&1 == 1 }

// Note returns the ID of the same operation with recording of every step turned on.
func (t TraceID) Note() TraceID { return t | 1 }

// Same reports whether t and o identify the same operation.
func (t TraceID) Same(o TraceID) bool { return t|1 == o|1 }

// String returns the ID in the format that [ParseTraceID] accepts.
func (t TraceID) String() string { return fmt.Sprintf("%016x", uint64(t)) }

// MarshalText encodes the ID as String does.
func (t TraceID) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText parses the output of String.
func (t *TraceID) UnmarshalText(b []byte) (err error) {
	*t, err = ParseTraceID(string(b))
	return err
}

// ParseTraceID parses a trace ID of 16 hexadecimal digits.
func ParseTraceID(s string) (TraceID, error) {
	n, err := strconv.ParseUint(s, 16, 64)
	if err != nil || len(s) != 16 {
		return 0, Errorf(Invalid, "trace %q: want 16 hexadecimal digits", Clip(s))
	}
	return TraceID(n), nil
}
