package s3

import (
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
)

// listParts handles ListParts.
func (c *call) listParts() error {
	u, err := c.resumeUpload()
	if err != nil {
		return err
	}
	limit, err := c.limit("max-parts", maxKeys)
	if err != nil {
		return err
	}
	marker, err := c.limit("part-number-marker", maxKeys*maxKeys)
	if err != nil {
		return err
	}
	if c.query.Get("part-number-marker") == "" {
		marker = 0
	}
	c.showAbortDate(u.Began)
	out := &s3xml.Parts{
		Bucket: c.bucket, Key: c.key, UploadID: u.ID, Initiator: owner, Owner: owner, StorageClass: objmeta.Decode(u.Object).Class(),
		PartNumberMarker: marker, MaxParts: limit, ChecksumAlgorithm: string(u.Algorithm),
	}
	if u.Algorithm != "" {
		out.ChecksumType = uploadSumType(u)
	}
	for p, err := range c.uploads().PartsOf(c.r.Context(), u, min(marker, 99999)) {
		if err == nil {
			err = c.unsealPart(p)
		}
		if err != nil {
			return err
		}
		if len(out.Parts) >= limit {
			out.IsTruncated = limit > 0
			break
		}
		one := s3xml.StoredPart{PartNumber: p.Number, LastModified: s3xml.Time(p.Modified), ETag: objmeta.Quoted(p.ETag()), Size: u.ContentSize(p)}
		if at := one.At(string(u.Algorithm)); at != nil {
			*at = p.Sum
		}
		out.Parts, out.NextPartNumberMarker = append(out.Parts, one), p.Number
	}
	return c.answer(http.StatusOK, out)
}

// listUploads handles ListMultipartUploads.
func (c *call) listUploads() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	limit, err := c.limit("max-uploads", maxKeys)
	if err != nil {
		return err
	}
	encode, err := c.encoding()
	if err != nil {
		return err
	}
	q := c.query
	prefix, delimiter, key, id := q.Get("prefix"), q.Get("delimiter"), q.Get("key-marker"), q.Get("upload-id-marker")
	if key == "" {
		id = "" // upload-id-marker is ignored without key-marker.
	}
	out := &s3xml.Uploads{
		Bucket: c.bucket, KeyMarker: encode(key), UploadIDMarker: id, Prefix: encode(prefix), Delimiter: encode(delimiter),
		EncodingType: q.Get("encoding-type"), MaxUploads: limit,
	}
	group := markerGroup(key, prefix, delimiter) // the common prefix that was listed last
	for u, err := range c.uploads().Open(c.r.Context(), c.bucket, prefix, key, id) {
		if err != nil {
			return err
		}
		common := commonPrefix(u.Name.Key, prefix, delimiter)
		if common != "" && common == group {
			continue
		}
		if len(out.Uploads)+len(out.CommonPrefixes) >= limit {
			out.IsTruncated = limit > 0
			break
		}
		if group = common; common != "" {
			out.CommonPrefixes = append(out.CommonPrefixes, s3xml.Prefix{Prefix: encode(common)})
			out.NextKeyMarker, out.NextUploadIDMarker = encode(common), ""
			continue
		}
		out.Uploads = append(out.Uploads, c.openUpload(u, encode))
		out.NextKeyMarker, out.NextUploadIDMarker = encode(u.Name.Key), u.ID
	}
	if !out.IsTruncated {
		out.NextKeyMarker, out.NextUploadIDMarker = "", ""
	}
	return c.answer(http.StatusOK, out)
}

func (c *call) openUpload(u *upload.Upload, encode func(string) string) s3xml.OpenUpload {
	out := s3xml.OpenUpload{
		Key: encode(u.Name.Key), UploadID: u.ID, Initiator: owner, Owner: owner, StorageClass: objmeta.Decode(u.Object).Class(), Initiated: s3xml.Time(u.Began),
	}
	if u.Algorithm != "" {
		out.ChecksumAlgorithm, out.ChecksumType = string(u.Algorithm), uploadSumType(u)
	}
	return out
}

// markerGroup returns the marker if it is a common prefix, which stands for all of its keys.
// Otherwise it returns "".
func markerGroup(marker, prefix, delimiter string) string {
	if strings.HasPrefix(marker, prefix) && commonPrefix(marker, prefix, delimiter) == marker {
		return marker
	}
	return ""
}

// commonPrefix returns key up to and including the first delimiter after prefix, or "" if there is
// no such delimiter.
func commonPrefix(key, prefix, delimiter string) string {
	if delimiter == "" {
		return ""
	}
	at := strings.Index(key[len(prefix):], delimiter)
	if at < 0 {
		return ""
	}
	return key[:len(prefix)+at+len(delimiter)]
}
