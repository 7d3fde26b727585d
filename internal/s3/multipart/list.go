package multipart

import (
	"net/http"

	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// ListParts handles ListParts.
func (h Handlers) ListParts() error {
	u, err := h.resumeUpload()
	if err != nil {
		return err
	}
	limit, err := h.Req.Limit("max-parts", request.MaxKeys)
	if err != nil {
		return err
	}
	marker, err := h.Req.Limit("part-number-marker", request.MaxKeys*request.MaxKeys)
	if err != nil {
		return err
	}
	if h.Req.Query.Get("part-number-marker") == "" {
		marker = 0
	}
	h.showAbortDate(u.Began)
	out := &s3xml.Parts{
		Bucket: h.Req.Bucket, Key: h.Req.Key, UploadID: u.ID, Initiator: s3xml.ClusterOwner, Owner: s3xml.ClusterOwner,
		StorageClass:     objmeta.Decode(u.Object).Class(),
		PartNumberMarker: marker, MaxParts: limit, ChecksumAlgorithm: string(u.Algorithm),
	}
	if u.Algorithm != "" {
		out.ChecksumType = uploadSumType(u)
	}
	for p, err := range h.Uploads.PartsOf(h.Req.Context(), u, min(marker, 99999)) {
		if err == nil {
			err = h.SSE.UnsealPart(p)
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
	return h.Req.SendXML(http.StatusOK, out)
}

// ListUploads handles ListMultipartUploads.
func (h Handlers) ListUploads() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	limit, err := h.Req.Limit("max-uploads", request.MaxKeys)
	if err != nil {
		return err
	}
	encode, err := h.Req.KeyEncoder()
	if err != nil {
		return err
	}
	q := h.Req.Query
	prefix, delimiter, key, id := q.Get("prefix"), q.Get("delimiter"), q.Get("key-marker"), q.Get("upload-id-marker")
	if key == "" {
		id = "" // upload-id-marker is ignored without key-marker.
	}
	out := &s3xml.Uploads{
		Bucket: h.Req.Bucket, KeyMarker: encode(key), UploadIDMarker: id, Prefix: encode(prefix), Delimiter: encode(delimiter),
		EncodingType: q.Get("encoding-type"), MaxUploads: limit,
	}
	group := request.MarkerGroup(key, prefix, delimiter) // the common prefix that was listed last
	for u, err := range h.Uploads.Open(h.Req.Context(), h.Req.Bucket, prefix, key, id) {
		if err != nil {
			return err
		}
		common := request.CommonPrefix(u.Name.Key, prefix, delimiter)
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
		out.Uploads = append(out.Uploads, openUpload(u, encode))
		out.NextKeyMarker, out.NextUploadIDMarker = encode(u.Name.Key), u.ID
	}
	if !out.IsTruncated {
		out.NextKeyMarker, out.NextUploadIDMarker = "", ""
	}
	return h.Req.SendXML(http.StatusOK, out)
}

func openUpload(u *upload.Upload, encode func(string) string) s3xml.OpenUpload {
	out := s3xml.OpenUpload{
		Key: encode(u.Name.Key), UploadID: u.ID, Initiator: s3xml.ClusterOwner, Owner: s3xml.ClusterOwner,
		StorageClass: objmeta.Decode(u.Object).Class(), Initiated: s3xml.Time(u.Began),
	}
	if u.Algorithm != "" {
		out.ChecksumAlgorithm, out.ChecksumType = string(u.Algorithm), uploadSumType(u)
	}
	return out
}
