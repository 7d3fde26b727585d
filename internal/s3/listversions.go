package s3

import (
	"iter"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/versionstore"
)

// last is the greatest character that a key can contain.
const last = "\U0010ffff"

// history merges the current and noncurrent versions of a bucket's objects in key order.
type history struct {
	*call
	prefix string
	limit  int // limit is the page size.

	items []client.Item // items buffers the current versions that have not been listed.
	more  string        // more is the key after which further current versions follow, or empty.

	next func() (*versionstore.Entry, error, bool)
	stop func()
	old  *versionstore.Entry // old is the next noncurrent version, or nil.

	markerKey, markerID string // markerKey and markerID name the last version of the previous page.
	current             line   // current is the last current version on this page.
	nullKey             string // nullKey is the last key whose null version has been listed.
}

// seek positions the listing after a key or, if id is not empty, after that version of the key.
func (h *history) seek(key, id string) (err error) {
	h.items, h.more = nil, ""
	if err := h.fill(key); err != nil {
		return err
	}
	h.close()
	h.next, h.stop = iter.Pull2(h.versions().List(h.r.Context(), h.bucket, h.prefix, key, id))
	return h.advance()
}

func (h *history) close() {
	if h.stop != nil {
		h.stop()
	}
}

// fill reads the next page of current versions, starting after the given key.
func (h *history) fill(after string) error {
	page, err := h.s.ListPage(h.r.Context(), h.bucket, client.ListOptions{Prefix: h.prefix, After: after, Limit: h.limit, Meta: true})
	h.items, h.more = page.Items, page.Next
	return err
}

func (h *history) advance() error {
	e, err, ok := h.next()
	if !ok {
		e = nil
	}
	h.old = e
	return err
}

// line is one version in a listing.
type line struct {
	key     string
	current bool
	item    *client.Item // item is the object, or the record of a noncurrent version.
	a       *objmeta.Attributes
	old     *versionstore.Entry
}

// take returns the next version, or nil at the end of the listing.
func (h *history) take() (*line, error) {
	for len(h.items) > 0 && h.items[0].Removed {
		h.items = h.items[1:]
	}
	if len(h.items) == 0 && h.more != "" {
		if err := h.fill(h.more); err != nil {
			return nil, err
		}
		return h.take()
	}
	if len(h.items) > 0 && (h.old == nil || h.items[0].Key <= h.old.Object.Key) {
		l := &line{key: h.items[0].Key, current: true, item: &h.items[0], a: objmeta.OfItem(&h.items[0])}
		h.items = h.items[1:]
		return l, nil
	}
	if h.old == nil {
		return nil, nil
	}
	l := &line{key: h.old.Object.Key, item: &h.old.Item, a: objmeta.OfItem(&h.old.Item), old: h.old}
	return l, h.advance()
}

// listObjectVersions handles ListObjectVersions.
func (c *call) listObjectVersions() error {
	encode, err := c.encoding()
	if err != nil {
		return err
	}
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	limit, err := c.limit("max-keys", maxKeys)
	if err != nil {
		return err
	}
	q := c.query
	prefix, delimiter, key, id := q.Get("prefix"), q.Get("delimiter"), q.Get("key-marker"), q.Get("version-id-marker")
	if id != "" && key == "" {
		return s3err.Argument("version-id-marker", id, "A version-id marker cannot be specified without a key marker.")
	}
	if _, err := foci.ParseVersion(id); err != nil && id != "" && id != objmeta.Null {
		return s3err.Argument("version-id-marker", id, "Invalid version id specified")
	}
	out := &s3xml.Versions{
		Name: c.bucket, Prefix: encode(prefix), KeyMarker: encode(key), VersionIDMarker: id, MaxKeys: limit,
		Delimiter: encode(delimiter), EncodingType: q.Get("encoding-type"),
	}
	if limit == 0 {
		return c.answer(http.StatusOK, out)
	}
	h := &history{call: c, prefix: prefix, limit: limit, markerKey: key, markerID: id}
	defer h.close()
	group := markerGroup(key, prefix, delimiter)
	if group != "" {
		err = h.seek(group+last, "")
	} else {
		err = h.seek(key, id)
	}
	if err != nil {
		return err
	}
	lines, err := h.page(out, group, delimiter, encode)
	if err != nil {
		return err
	}
	showVersions(out, lines, key, id, encode)
	return c.answer(http.StatusOK, out)
}

// page takes up to h.limit versions and common prefixes. It returns the versions and writes the
// prefixes to out. The group argument is a common prefix that an earlier page has listed, or "".
// The keys under that prefix are skipped.
func (h *history) page(out *s3xml.Versions, group, delimiter string, encode func(string) string) (lines []*line, err error) {
	for {
		l, err := h.take()
		if err != nil || l == nil {
			return lines, err
		}
		common := commonPrefix(l.key, h.prefix, delimiter)
		if common != "" && common == group {
			continue
		}
		if duplicate, err := h.duplicate(l); err != nil {
			return nil, err
		} else if duplicate {
			continue
		}
		if len(lines)+len(out.CommonPrefixes) == h.limit {
			out.IsTruncated = true
			return lines, nil
		}
		if group = common; common != "" {
			out.CommonPrefixes = append(out.CommonPrefixes, s3xml.Prefix{Prefix: encode(common)})
			out.NextKeyMarker, out.NextVersionIDMarker = encode(common), ""
			if err := h.seek(common+last, ""); err != nil {
				return nil, err
			}
			continue
		}
		if l.current {
			h.current = *l
		}
		if l.id() == objmeta.Null {
			h.nullKey = l.key
		}
		lines = append(lines, l)
		out.NextKeyMarker, out.NextVersionIDMarker = encode(l.key), l.id()
	}
}

// duplicate reports whether the key and version ID of a line have been listed already. An ID that
// appeared twice could not serve as the version-id-marker of the next page.
func (h *history) duplicate(l *line) (bool, error) {
	switch {
	case l.current:
		return false, nil
	case !l.old.Null:
		return l.key == h.current.key && l.id() == h.current.id(), nil
	case l.key == h.nullKey || l.key == h.markerKey && h.markerID == objmeta.Null:
		return true, nil
	case l.key == h.markerKey:
		return h.versions().Shadowed(h.r.Context(), l.old)
	}
	return false, nil
}

func (l *line) id() string {
	if l.current {
		return l.a.ID()
	}
	return l.old.ID()
}

// showVersions adds the versions of a page to out. The marker and id arguments are the request's
// key-marker and version-id-marker.
func showVersions(out *s3xml.Versions, lines []*line, marker, id string, encode func(string) string) {
	if !out.IsTruncated {
		out.NextKeyMarker, out.NextVersionIDMarker = "", ""
	}
	before := ""
	if id != "" {
		before = marker
	}
	for _, l := range lines {
		latest := l.key != before
		before = l.key
		if !l.current && l.old.Marker {
			marker := &s3xml.Marker{Key: encode(l.key), VersionID: l.id(), IsLatest: latest, LastModified: s3xml.Time(l.old.Written()), Owner: &owner}
			out.Entries = append(out.Entries, s3xml.VersionEntry{Marker: marker})
			continue
		}
		v := &s3xml.Version{VersionID: l.id(), IsLatest: latest, Object: listed(l.key, l.item, l.a, true, encode)}
		out.Entries = append(out.Entries, s3xml.VersionEntry{Version: v})
	}
}
