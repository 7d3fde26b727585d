package display

import (
	"math"
	"strconv"
	"strings"
	"unicode"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Size is a number of bytes, written as 512, 4KiB, 1.5MiB or 256MB. Flags, settings and forms use it.
type Size int64

// String formats the size with [report.FormatSize].
func (b Size) String() string { return report.FormatSize(int64(b)) }

// sizeFactors maps each unit that Set accepts, in lower case, to its size in bytes.
var sizeFactors = map[string]float64{
	"": 1, "b": 1,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
}

// Set parses a size, and rounds it to whole bytes. The unit may be in any letter case.
func (b *Size) Set(s string) error {
	number := strings.TrimRightFunc(s, unicode.IsLetter)
	factor, known := sizeFactors[strings.ToLower(s[len(number):])]
	v, err := strconv.ParseFloat(strings.TrimSuffix(number, " "), 64)
	if !known || err != nil || v < 0 || v*factor >= math.MaxInt64 || math.IsNaN(v) {
		return foci.Errorf(foci.Invalid, "size %q: want a number of bytes, optionally followed by KiB, MiB, GiB, TiB, KB, MB, GB or TB", s)
	}
	*b = Size(math.Round(v * factor))
	return nil
}

// UnmarshalText parses a size from the configuration file.
func (b *Size) UnmarshalText(text []byte) error { return b.Set(string(text)) }

// MarshalText formats the size without rounding, in the syntax that UnmarshalText parses.
func (b Size) MarshalText() ([]byte, error) {
	return append(strconv.AppendInt(nil, int64(b), 10), 'B'), nil
}

// Type names the flag's value in help texts.
func (b *Size) Type() string { return "size" }
