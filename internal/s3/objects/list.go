package objects

import (
	"bytes"
	"net/http"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Lists handles the listings of objects and versions.
type Lists struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
}

// Objects handles version 1 of ListObjects.
func (h Lists) Objects() error {
	marker := h.Req.Query.Get("marker")
	encode, err := h.Req.KeyEncoder()
	if err != nil {
		return err
	}
	shown := encode(marker)
	out := &s3xml.Listing{Marker: &shown}
	next, err := h.list(out, marker, true, encode)
	if err != nil {
		return err
	}
	out.NextMarker, out.KeyCount = encode(next), nil // Only ListObjectsV2 has KeyCount.
	return h.Req.SendXML(http.StatusOK, out)
}

// ObjectsV2 handles ListObjectsV2.
func (h Lists) ObjectsV2() error {
	after, err := h.Req.Token()
	if err != nil {
		return err
	}
	encode, err := h.Req.KeyEncoder()
	if err != nil {
		return err
	}
	start := h.Req.Query.Get("start-after")
	out := &s3xml.Listing{StartAfter: encode(start), ContinuationToken: h.Req.Query.Get("continuation-token")}
	next, err := h.list(out, resumeAfter(after, start, h.Req.Query.Get("delimiter")), h.Req.Query.Get("fetch-owner") == "true", encode)
	if err != nil {
		return err
	}
	out.NextContinuationToken = request.NewToken(next)
	return h.Req.SendXML(http.StatusOK, out)
}

// resumeAfter returns the later of two positions: the key in a continuation token, and start-after.
// A token that is a common prefix stands for the end of that prefix, so it is later than a
// start-after inside the prefix.
func resumeAfter(token, start, delimiter string) string {
	if delimiter != "" && strings.HasSuffix(token, delimiter) && strings.HasPrefix(start, token) {
		return token
	}
	return max(token, start)
}

// list fills in a page of keys. It returns the key after which the next page starts, or "" on the
// last page.
func (h Lists) list(out *s3xml.Listing, after string, owners bool, encode func(string) string) (next string, err error) {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return "", err
	}
	limit, err := h.Req.Limit("max-keys", request.MaxKeys)
	if err != nil {
		return "", err
	}
	prefix, delimiter := h.Req.Query.Get("prefix"), h.Req.Query.Get("delimiter")
	out.Name, out.Prefix, out.Delimiter, out.MaxKeys = h.Req.Bucket, encode(prefix), encode(delimiter), limit
	out.EncodingType = h.Req.Query.Get("encoding-type")
	count := 0
	out.KeyCount = &count
	if limit == 0 {
		return "", nil
	}
	page, err := h.page(prefix, delimiter, after, limit)
	if err != nil {
		return "", err
	}
	var contents bytes.Buffer
	for i := range page.Items {
		count++
		switch item := &page.Items[i]; {
		case item.Prefix:
			out.CommonPrefixes = append(out.CommonPrefixes, s3xml.Prefix{Prefix: encode(item.Key)})
		case item.Removed:
			count--
		default:
			info := objmeta.ItemInfo(h.Req.Bucket, item)
			o := listed(&info, owners, encode)
			o.Write(&contents)
		}
	}
	out.Contents = contents.Bytes()
	out.IsTruncated = page.Next != ""
	return page.Next, nil
}

// page reads a page of objects, or of the files of an export.
func (h Lists) page(prefix, delimiter, after string, limit int) (page client.Page, err error) {
	ctx := h.Req.Context()
	err = h.Catalog.Route(h.Req.Bucket, func() (err error) {
		page, err = h.Session.ListPage(ctx, h.Req.Bucket, client.ListOptions{Prefix: prefix, Delimiter: delimiter, After: after, Limit: limit, Meta: true})
		return err
	}, func(e client.Export) (err error) {
		page, err = h.Catalog.ListFiles(ctx, e, fsexport.ListOptions{Prefix: prefix, Delimiter: delimiter, After: after, Limit: limit})
		return err
	})
	return page, err
}

// listed describes an object or version in the form that S3 listings use.
func listed(info *client.Info, owned bool, encode func(string) string) s3xml.Object {
	a := objmeta.Of(info)
	o := s3xml.Object{
		Key: encode(info.Name.Key), LastModified: s3xml.Time(a.Modified(info)), ETag: objmeta.Quoted(a.ETag(info)), Size: info.Size, StorageClass: a.Class(),
	}
	if a.Sum != "" {
		o.ChecksumAlgorithm, o.ChecksumType = string(a.Algorithm), objmeta.SumType(a.Sum)
	}
	if owned {
		o.Owner = &s3xml.ClusterOwner
	}
	return o
}
