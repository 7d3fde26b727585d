package objects

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// attributes lists the attribute names that GetObjectAttributes accepts.
var attributes = []string{"ETag", "StorageClass", "ObjectSize", "Checksum", "ObjectParts"}

// GetAttributes handles GetObjectAttributes and returns the requested attributes.
func (h Reads) GetAttributes() error {
	id, err := h.Req.VersionID()
	if err != nil {
		return err
	}
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	wanted := strings.Split(strings.Join(h.Req.HTTP.Header.Values("X-Amz-Object-Attributes"), ","), ",")
	if wanted[0] == "" {
		return s3err.InvalidRequest.With("The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty")
	}
	for _, name := range wanted {
		if !slices.Contains(attributes, strings.TrimSpace(name)) {
			return s3err.Argument("x-amz-object-attributes", name, "Invalid attribute name specified.")
		}
	}
	info, a, err := h.Finder.Stat(id)
	if s3err.Of(err).Code == s3err.MethodNotAllowed.Code {
		return s3err.NoSuchKey // The version is a delete marker.
	}
	if err == nil {
		_, err = sse.CheckCustomerKey(h.SSE.Customer, &info, a)
	}
	if err != nil {
		return err
	}
	if err := h.checkRead(&info, a); err != nil {
		return err
	}
	out := new(s3xml.Attributes)
	for _, name := range wanted {
		switch strings.TrimSpace(name) {
		case "ETag":
			out.ETag = a.ETag(&info)
		case "StorageClass":
			out.StorageClass = a.Class()
		case "ObjectSize":
			out.ObjectSize = &info.Size
		case "Checksum":
			sums := new(s3xml.Checksums)
			if at := sums.At(string(a.Algorithm)); at != nil && a.Sum != "" {
				*at, sums.ChecksumType = a.Sum, objmeta.SumType(a.Sum)
				out.Checksum = sums
			}
		case "ObjectParts":
			if out.ObjectParts, err = h.objectParts(a); err != nil {
				return err
			}
		}
	}
	h.Req.W.Header().Set("Last-Modified", a.Modified(&info).UTC().Format(http.TimeFormat))
	return h.Req.SendXML(http.StatusOK, out)
}

// objectParts returns the page of parts that GetObjectAttributes asks for, or nil if the object is not
// a multipart object.
func (h Reads) objectParts(a *objmeta.Attributes) (*s3xml.ObjectParts, error) {
	limit, err := h.countHeader("x-amz-max-parts", request.MaxKeys)
	if err != nil {
		return nil, err
	}
	marker, err := h.countHeader("x-amz-part-number-marker", 0)
	if err != nil || a.Joined == "" {
		return nil, err
	}
	out := &s3xml.ObjectParts{PartNumberMarker: marker, MaxParts: min(limit, request.MaxKeys)}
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

// countHeader parses a header that holds a non-negative integer, and returns the absent argument if the header is
// missing.
func (h Reads) countHeader(name string, absent int) (int, error) {
	text := h.Req.HTTP.Header.Get(name)
	if text == "" {
		return absent, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, s3err.Argument(name, text, "Argument %s must be an integer between 0 and %d", name, 1<<31-1)
	}
	return int(n), nil
}
