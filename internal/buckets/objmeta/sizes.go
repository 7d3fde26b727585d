package objmeta

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
)

// Sizes is the run-length encoded list of the sizes of an object's parts.
type Sizes []struct {
	size  int64
	times int
}

// MaxSizes is the largest number of runs that fits into an object's metadata.
const MaxSizes = 100

// String encodes the sizes in the format that [ParseSizes] accepts.
func (p Sizes) String() string {
	var words []string
	for _, s := range p {
		words = append(words, fmt.Sprintf("%dx%d", s.size, s.times))
	}
	return strings.Join(words, ",")
}

// ParseSizes parses the output of String. It fails on "", which is stored if an object has more
// than MaxSizes runs.
func ParseSizes(text string) (Sizes, error) {
	var p Sizes
	for word := range strings.SplitSeq(text, ",") {
		size, times, _ := strings.Cut(word, "x")
		n, err1 := strconv.ParseInt(size, 10, 64)
		k, err2 := strconv.Atoi(times)
		if err1 != nil || err2 != nil {
			return nil, foci.Errorf(foci.NotFound, "the part sizes are missing or malformed")
		}
		p = p.Add(n, k)
	}
	return p, nil
}

// Add appends the given number of parts of one size.
func (p Sizes) Add(size int64, times int) Sizes {
	if n := len(p); n > 0 && p[n-1].size == size {
		p[n-1].times += times
		return p
	}
	return append(p, struct {
		size  int64
		times int
	}{size, times})
}

// Count returns the number of parts.
func (p Sizes) Count() (n int) {
	for _, s := range p {
		n += s.times
	}
	return n
}

// Find returns the offset and the length of the part with the given number.
func (p Sizes) Find(number int) (from, length int64, ok bool) {
	for _, s := range p {
		if number <= s.times {
			return from + int64(number-1)*s.size, s.size, true
		}
		number -= s.times
		from += int64(s.times) * s.size
	}
	return 0, 0, false
}

// IsBoundary reports whether a part begins or ends at the given offset.
func (p Sizes) IsBoundary(offset int64) bool {
	for _, s := range p {
		run := s.size * int64(s.times)
		if offset < run && s.size > 0 {
			return offset%s.size == 0
		}
		offset -= run
	}
	return offset == 0
}
