package s3

import (
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// objectParts returns the page of parts that GetObjectAttributes asks for, or nil if the object is not
// a multipart object.
func (c *call) objectParts(a *objmeta.Attributes) (*s3xml.ObjectParts, error) {
	limit, err := c.countHeader("x-amz-max-parts", maxKeys)
	if err != nil {
		return nil, err
	}
	marker, err := c.countHeader("x-amz-part-number-marker", 0)
	if err != nil || a.Joined == "" {
		return nil, err
	}
	out := &s3xml.ObjectParts{PartNumberMarker: marker, MaxParts: min(limit, maxKeys)}
	_, count, _ := strings.Cut(a.Joined, "-")
	out.TotalPartsCount, _ = strconv.Atoi(count) // A multipart ETag ends in the number of parts.
	sizes, _ := objmeta.ParseSizes(a.Parts)      // If the sizes were not stored, no parts are listed.
	for number := min(marker, sizes.Count()) + 1; number <= sizes.Count(); number++ {
		if len(out.Parts) == out.MaxParts {
			out.IsTruncated = out.MaxParts > 0
			break
		}
		p := s3xml.ObjectPart{PartNumber: number}
		_, p.Size, _ = sizes.Find(number)
		if at := p.At(string(a.Algorithm)); at != nil {
			*at = a.PartSum(number)
		}
		out.Parts, out.NextPartNumberMarker = append(out.Parts, p), number
	}
	return out, nil
}

// countHeader parses a header that holds a non-negative integer, and returns absent if there is none.
func (c *call) countHeader(name string, absent int) (int, error) {
	text := c.r.Header.Get(name)
	if text == "" {
		return absent, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, s3err.Argument(name, text, "Argument %s must be an integer between 0 and %d", name, 1<<31-1)
	}
	return int(n), nil
}
