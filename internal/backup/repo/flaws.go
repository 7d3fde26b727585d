package repo

import (
	"errors"
	"slices"
)

// Span is a range of a file.
type Span struct{ Offset, Length int64 }

// Flaws is an error that [Store.Get] returns together with data. An encrypted store returns it, so that the rest of a
// response stays usable if one part is damaged. Outside the lost spans, the data is authentic.
type Flaws struct {
	Err      error  // Err has the kind Corrupt.
	Repaired []Span // Repaired lists the spans that are damaged in the store, and correct in the data.
	Lost     []Span // Lost lists the spans that are zero or missing in the data.
}

func (f *Flaws) Error() string { return f.Err.Error() }
func (f *Flaws) Unwrap() error { return f.Err }

// affect reports whether a range overlaps a lost span. Unless acceptsRepaired is set, a repaired span counts too.
func (f *Flaws) affect(offset, length int64, acceptsRepaired bool) bool {
	overlaps := func(s Span) bool { return s.Offset < offset+length && offset < s.Offset+s.Length }
	return slices.ContainsFunc(f.Lost, overlaps) || !acceptsRepaired && slices.ContainsFunc(f.Repaired, overlaps)
}

// IsRepaired reports whether an error of [Store.Get] is damage that has left the returned data complete and correct.
func IsRepaired(err error) bool {
	f, ok := errors.AsType[*Flaws](err)
	return ok && len(f.Lost) == 0
}
