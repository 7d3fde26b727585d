package objmeta

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Range is a requested byte range: the bytes between two offsets, a number of bytes at the end of
// the object, or one part of a multipart object.
type Range struct {
	first, last int64
	suffix      int64 // if positive, overrides first and last
	part        int   // if positive, overrides the other fields
	text        string
}

// Wanted returns the range that a request asks for, or nil for the whole object.
func Wanted(h http.Header, query url.Values) (*Range, error) {
	header := h.Get("Range")
	if !query.Has("partNumber") {
		return ParseRange(header)
	}
	n, err := strconv.Atoi(query.Get("partNumber"))
	switch {
	case err != nil || n < 1 || n > foci.MaxParts:
		return nil, s3err.InvalidArgument.With("Part number must be an integer between 1 and %d, inclusive", foci.MaxParts)
	case header != "":
		return nil, s3err.InvalidRequest.With("Cannot specify both Range header and partNumber query parameter")
	}
	return &Range{part: n}, nil
}

// ParseRange parses "bytes=1-5", "bytes=1-" or "bytes=-5". As in S3, any other value, including a
// list of ranges, selects the whole object; ParseRange then returns nil.
func ParseRange(header string) (*Range, error) {
	text, ok := strings.CutPrefix(header, "bytes=")
	first, last, dash := strings.Cut(text, "-")
	if !ok || !dash || strings.ContainsAny(text, "+, ") {
		return nil, nil
	}
	if first == "" {
		n, err := strconv.ParseInt(last, 10, 64)
		switch {
		case err != nil || n < 0:
			return nil, nil
		case n == 0:
			return nil, s3err.InvalidRange
		}
		return &Range{suffix: n, text: header}, nil
	}
	s := &Range{last: 1<<63 - 1, text: header}
	var err1, err2 error
	s.first, err1 = strconv.ParseInt(first, 10, 64)
	if last != "" {
		s.last, err2 = strconv.ParseInt(last, 10, 64)
	}
	if err1 != nil || err2 != nil || s.last < s.first {
		return nil, nil
	}
	return s, nil
}

// Resolve returns the bytes that the range selects in an object, and sets the matching response
// headers in h. It fails with InvalidRange if the range is outside the object.
func (s *Range) Resolve(h http.Header, info *client.Info, a *Attributes) (from, length int64, err error) {
	switch {
	case s.part > 0:
		return resolvePart(s.part, h, info, a)
	case s.suffix > 0:
		from = max(0, info.Size-s.suffix)
		length = info.Size - from
	case s.first < info.Size:
		from = s.first
		length = min(s.last, info.Size-1) - from + 1
	}
	if length == 0 && s.suffix > 0 {
		return 0, 0, nil // A suffix of an empty object is the whole object.
	}
	if length == 0 {
		h.Set("Content-Range", fmt.Sprintf("bytes */%d", info.Size))
		return 0, 0, s3err.InvalidRange.About("RangeRequested", s.text).About("ActualObjectSize", info.Size)
	}
	showRange(h, from, length, info.Size)
	return from, length, nil
}

func showRange(h http.Header, from, length, size int64) {
	if length > 0 {
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, from+length-1, size))
	}
}

func resolvePart(number int, h http.Header, info *client.Info, a *Attributes) (from, length int64, err error) {
	sizes := Sizes(nil).Add(info.Size, 1)
	if a.Joined != "" {
		if sizes, err = ParseSizes(a.Parts); err != nil {
			return 0, 0, s3err.NotImplemented("partNumber of an object with many different part sizes")
		}
	}
	from, length, ok := sizes.Find(number)
	if !ok {
		return 0, 0, s3err.InvalidPartNumber.About("ActualPartCount", sizes.Count()).About("PartNumberRequested", number)
	}
	if a.Joined != "" {
		h.Set("X-Amz-Mp-Parts-Count", strconv.Itoa(sizes.Count()))
	}
	showRange(h, from, length, info.Size)
	return from, length, nil
}

// Part returns the number of the requested part, or 0 if the range is nil or not a part.
func (s *Range) Part() int {
	if s == nil {
		return 0
	}
	return s.part
}

// Bounded reports whether the range specifies both its first and its last byte.
func (s *Range) Bounded() bool { return s != nil && s.suffix == 0 && s.last < 1<<63-1 }

// Exactly returns the bytes that a FIRST-LAST range selects. ok is false unless the range has that
// form and lies within an object of the given size.
func (s *Range) Exactly(size int64) (from, length int64, ok bool) {
	if s == nil || s.suffix > 0 || s.last >= size {
		return 0, 0, false
	}
	return s.first, s.last - s.first + 1, true
}
