package importer

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// Each copy carries a stamp:
//
//  1. The upper half of a stamp is the fingerprint of the source's version. A later run uses the fingerprint and
//     the time to recognize the copy.
//  2. The lower half is a checksum that includes the origin. It identifies a copy whose original is gone, and
//     distinguishes that copy from the writes of other clients.
//
// The stamp of a version is the nonce of its ID, because a delete marker has no metadata. An unversioned object has its
// stamp in the attribute Upload, which an S3 copy drops and a tagging request keeps.

// nullID is the S3 version ID of unversioned content.
const nullID = string(client.NullVersion)

// entry is a version or a delete marker in the source's listing.
type entry struct {
	id     string // id is the source's version ID.
	time   int64  // time is the modification time, in ns since 1970.
	etag   string
	size   int64
	marker bool
	latest bool
	// mirrorOf is the cursor of the version in Foci from which a mirror has made this version, or zero.
	mirrorOf foci.Version
}

func (e *entry) fingerprint() uint32 { return hash32(e.id, e.time, e.etag, e.size, e.marker) }

func hash32(fields ...any) uint32 { return uint32(factOf(fields...) >> 32) }

// origin identifies the import of one source bucket into one Foci bucket.
type origin string

// stamp returns the stamp of a copy. The at argument is the time in the copy's ID, or its modification time. The result
// is never zero.
func (o origin) stamp(key string, at int64, fingerprint uint32) uint64 {
	return uint64(fingerprint)<<32 | uint64(hash32(o, key, at, fingerprint)|1)
}

const labelFormat = "import-%016x-%08x"

// label returns the attribute Upload of a copy. It also records which tags the copy arrived with.
func label(stamp uint64, tags string) string { return fmt.Sprintf(labelFormat, stamp, hash32(tags)) }

func parseLabel(text string) (stamp uint64, tagsHash uint32, ok bool) {
	if !strings.HasPrefix(text, "import-") {
		return 0, 0, false
	}
	_, err := fmt.Sscanf(text, labelFormat, &stamp, &tagsHash)
	return stamp, tagsHash, err == nil
}

// updatedTags is an empty field at the end of the tags, which marks them as updated by a later run. That run cannot
// update the label instead, because object lock allows no metadata change besides the tags. Readers of tags ignore the
// empty field, and the next tagging request drops it.
const updatedTags = "&"

// canonicalTags returns tags in the order and the encoding that the gateway uses.
func canonicalTags(text string) string {
	tags, err := url.ParseQuery(text)
	if err != nil {
		return text
	}
	return tags.Encode()
}

// tagsEdited reports whether a client other than the import has set the tags of an object.
func tagsEdited(a *objmeta.Attributes) bool {
	_, imported, ok := parseLabel(a.Upload)
	return (!ok || hash32(a.Tags) != imported) && !strings.HasSuffix(a.Tags, updatedTags)
}

// held is a version, a delete marker or an unversioned object in Foci.
type held struct {
	id        client.VersionID
	cursor    foci.Version // cursor orders the versions of a key. For an unversioned object, it is the object's version.
	written   int64        // written is the modification time that S3 clients see.
	changed   int64        // changed is the time of the last known change in Foci.
	etag      string
	size      int64
	tags      string // tags are in canonical form.
	marker    bool
	tombstone bool // tombstone reports that the key was removed from an unversioned bucket.
	extended  bool // extended reports that the content lacks the attributes of an S3 upload, as it does after an append.
	appended  bool // appended reports that an unversioned object has appends, so no conditional write can match it.

	fingerprint uint32 // fingerprint is meaningless unless an import wrote the version.
	ours        bool   // ours reports that this import wrote the version, and that the content is unchanged.
	tagsEdited  bool
	hasACL      bool
}

// heldVersion describes a version in a versioned bucket.
func (o origin) heldVersion(bucket string, v *client.ObjectVersion) held {
	h := held{id: v.ID, cursor: v.Cursor, written: v.Written.Time, marker: v.DeleteMarker, fingerprint: uint32(v.Cursor.Nonce >> 32)}
	h.changed = max(v.Cursor.Time, v.Written.Time)
	h.ours = o.stamp(v.Key, v.Cursor.Time, h.fingerprint) == v.Cursor.Nonce
	if !v.DeleteMarker {
		info := objmeta.VersionInfo(bucket, v)
		o.describe(&h, &info)
	}
	return h
}

// heldObject describes a key in an unversioned bucket.
func (o origin) heldObject(bucket string, item *client.Item) held {
	h := held{id: client.NullVersion, cursor: item.Version, changed: item.Version.Time, tombstone: item.Removed, appended: item.Appends > 0}
	if !item.Removed {
		info := objmeta.ItemInfo(bucket, item)
		o.describe(&h, &info)
	}
	return h
}

// describe adds the attributes of the content.
func (o origin) describe(h *held, info *client.Info) {
	a := objmeta.Of(info)
	h.written, h.etag, h.size = a.Modified(info).UnixNano(), a.ETag(info), info.Size
	h.tags, h.tagsEdited, h.hasACL = canonicalTags(a.Tags), tagsEdited(a), a.ACL != ""
	switch stamp, _, labeled := parseLabel(a.Upload); {
	case a.Size == nil:
		h.ours, h.extended = false, true
	case labeled && a.Written != 0: // A client's S3 copy of the object would lack Written.
		h.fingerprint = uint32(stamp >> 32)
		h.ours = o.stamp(info.Name.Key, a.Written, h.fingerprint) == stamp
	}
}

// hasTimeOf reports whether h has the time of an entry. The ID of a copy is slightly later if versions share a time.
func (h *held) hasTimeOf(e *entry) bool {
	late := h.cursor.Time - e.time
	return h.written == e.time || late >= 0 && late < int64(time.Millisecond)
}

// untouched reports whether this import wrote h, and no other client has changed h since.
func (h *held) untouched() bool { return h.ours && !h.tagsEdited && !h.hasACL }

// sameContent reports whether a reader gets the same response from h as from e.
func (h *held) sameContent(e *entry) bool {
	return h.marker == e.marker && (e.marker || h.etag == e.etag && h.size == e.size)
}
