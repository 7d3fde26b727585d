package objects

import (
	"net/http"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Versions handles ListObjectVersions.
func (h Lists) Versions() error {
	encode, err := h.Req.KeyEncoder()
	if err != nil {
		return err
	}
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	limit, err := h.Req.Limit("max-keys", request.MaxKeys)
	if err != nil {
		return err
	}
	q := h.Req.Query
	o := client.ListVersionsOptions{Prefix: q.Get("prefix"), Delimiter: q.Get("delimiter"), AfterKey: q.Get("key-marker"), Limit: limit + 1}
	id := q.Get("version-id-marker")
	if id != "" {
		if o.AfterKey == "" {
			return s3err.Argument("version-id-marker", id, "A version-id marker cannot be specified without a key marker.")
		}
		if o.AfterVersion, err = client.ParseVersionID(id); err != nil {
			return s3err.Argument("version-id-marker", id, "Invalid version id specified")
		}
	}
	if request.MarkerGroup(o.AfterKey, o.Prefix, o.Delimiter) != "" {
		o.AfterVersion = ""
	}
	out := &s3xml.Versions{
		Name: h.Req.Bucket, Prefix: encode(o.Prefix), KeyMarker: encode(o.AfterKey), VersionIDMarker: id, MaxKeys: limit,
		Delimiter: encode(o.Delimiter), EncodingType: q.Get("encoding-type"),
	}
	if limit > 0 {
		empty := *out // Route may discard an attempt.
		err := h.Catalog.Route(h.Req.Bucket, func() error {
			*out = empty
			return h.fillVersions(out, o, encode)
		}, func(e client.Export) error {
			*out = empty
			return h.fillFiles(out, e, o, encode)
		})
		if err != nil {
			return err
		}
	}
	return h.Req.SendXML(http.StatusOK, out)
}

// fillFiles is like fillVersions for an export, in which each file has only the null version.
func (h Lists) fillFiles(out *s3xml.Versions, e client.Export, o client.ListVersionsOptions, encode func(string) string) error {
	page, err := h.Catalog.ListFiles(h.Req.Context(), e, fsexport.ListOptions{Prefix: o.Prefix, Delimiter: o.Delimiter, After: o.AfterKey, Limit: out.MaxKeys})
	if err != nil {
		return err
	}
	for i := range page.Items {
		item := &page.Items[i]
		if item.Prefix {
			out.CommonPrefixes = append(out.CommonPrefixes, s3xml.Prefix{Prefix: encode(item.Key)})
			continue
		}
		info := objmeta.ItemInfo(h.Req.Bucket, item)
		out.Entries = append(out.Entries, s3xml.VersionEntry{Version: &s3xml.Version{
			VersionID: string(client.NullVersion), IsLatest: true, Object: listed(&info, true, encode),
		}})
		if item.Key == page.Next {
			out.NextVersionIDMarker = string(client.NullVersion)
		}
	}
	out.IsTruncated, out.NextKeyMarker = page.Next != "", encode(page.Next)
	return nil
}

// fillVersions adds up to out.MaxKeys versions, delete markers and common prefixes to out.
func (h Lists) fillVersions(out *s3xml.Versions, o client.ListVersionsOptions, encode func(string) string) error {
	var previous client.ObjectVersion
	for v, err := range h.Session.ListVersions(h.Req.Context(), h.Req.Bucket, o) {
		switch {
		case err != nil:
			return err
		case len(out.Entries)+len(out.CommonPrefixes) == out.MaxKeys:
			out.IsTruncated, out.NextKeyMarker, out.NextVersionIDMarker = true, encode(previous.Key), string(previous.ID)
			return nil
		case v.Prefix:
			out.CommonPrefixes = append(out.CommonPrefixes, s3xml.Prefix{Prefix: encode(v.Key)})
		case v.DeleteMarker:
			out.Entries = append(out.Entries, s3xml.VersionEntry{Marker: &s3xml.Marker{
				Key: encode(v.Key), VersionID: string(v.ID), IsLatest: v.Latest, LastModified: s3xml.Time(time.Unix(0, v.Written.Time)), Owner: &s3xml.ClusterOwner,
			}})
		default:
			info := objmeta.VersionInfo(h.Req.Bucket, &v)
			out.Entries = append(out.Entries, s3xml.VersionEntry{Version: &s3xml.Version{
				VersionID: string(v.ID), IsLatest: v.Latest, Object: listed(&info, true, encode),
			}})
		}
		previous = v
	}
	return nil
}
