package versions

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// maxMeta is how much metadata fits into a record beside a version's header.
var maxMeta = foci.MaxMetaLen - len(new(record.Lineage).Append(nil)) - record.VersionHeaderSize

// fullMetadataEntry is the user-defined metadata entry that names the object in which the unshortened metadata is
// saved.
const fullMetadataEntry = "foci-full-metadata"

// fitCurrent makes room for a version's header in the metadata of the current object.
func (m Migrator) fitCurrent(ctx context.Context, n foci.Name) error {
	v, err := m.Session.StatVersion(ctx, n, "")
	if err != nil || len(v.Meta) <= maxMeta {
		return err
	}
	meta, err := m.fit(ctx, n, &v)
	if err != nil {
		return err
	}
	_, err = m.Session.SetMeta(ctx, n, client.VersionID(v.Cursor.String()), func(old []byte) ([]byte, error) {
		if !bytes.Equal(old, v.Meta) { // Another process was faster.
			return old, nil
		}
		return meta, nil
	})
	return foci.Except(err, foci.NotFound) // NotFound means that the version took its ID from its metadata.
}

// fit returns the metadata of v in at most maxMeta bytes. It first removes only redundancy. If that is
// not enough, it saves the original in the reserved bucket, and leaves out the largest entries.
func (m Migrator) fit(ctx context.Context, n foci.Name, v *client.ObjectVersion) ([]byte, error) {
	if len(v.Meta) <= maxMeta {
		return v.Meta, nil
	}
	var fields map[string]any
	d := json.NewDecoder(bytes.NewReader(v.Meta))
	if d.UseNumber(); !json.Valid(v.Meta) || d.Decode(&fields) != nil || fields == nil {
		fields = map[string]any{}
	} else if !v.Latest { // The gateway wrote this metadata, and the version's header repeats two fields.
		delete(fields, "version")
		if fields["written"] == json.Number(strconv.FormatInt(v.Cursor.Time, 10)) {
			delete(fields, "written")
		}
		if meta := compact(fields); len(meta) <= maxMeta {
			return meta, nil
		}
	}
	saved := reserved.Name(reserved.FullMetadata, n.Bucket+"/"+foci.ObjectID(n).String()+"/"+v.Cursor.String())
	meta := shorten(fields, saved)
	if meta == nil {
		return nil, foci.Errorf(foci.TooLarge, "the tags and the ACL of version %v of %v do not fit into %d bytes: shorten them, or delete the version", v.Cursor, n, maxMeta)
	}
	key := cmp.Or(v.Encryption.Key, m.Session.Client().Bucket(n.Bucket).Encryption.Key)
	_, err := m.Session.Put(ctx, saved, bytes.NewReader(v.Meta), int64(len(v.Meta)), client.PutOptions{Encryption: client.Encryption{Key: key}})
	return meta, err
}

// shorten adds the name of the saved original to the fields, and deletes the largest entries until the
// encoding fits. User-defined metadata goes first, because the other fields affect behavior. shorten
// returns nil if the essential fields alone do not fit.
func shorten(fields map[string]any, saved foci.Name) []byte {
	user, _ := fields["metadata"].(map[string]any)
	if user == nil {
		user = map[string]any{}
	}
	delete(fields, "metadata")
	delete(user, fullMetadataEntry)
	if tags, ok := fields["tags"].(string); ok {
		fields["tags"] = compactTags(tags)
	}
	userNames := largestFirst(user)
	otherNames := slices.DeleteFunc(largestFirst(fields), func(name string) bool { return isEssential(fields, name) })
	fields["metadata"], user[fullMetadataEntry] = user, saved.Bucket+"/"+saved.Key
	for {
		switch meta := compact(fields); {
		case len(meta) <= maxMeta:
			return meta
		case len(userNames) > 0:
			delete(user, userNames[0])
			userNames = userNames[1:]
		case len(otherNames) == 0:
			return nil
		default:
			delete(fields, otherNames[0])
			otherNames = otherNames[1:]
		}
	}
}

// isEssential reports whether a field governs access, or is needed to identify or decrypt the content.
func isEssential(fields map[string]any, name string) bool {
	switch name {
	case "tags", "s3_acl":
		_, isText := fields[name].(string) // Another program may use these names for other types.
		return isText
	case "s3_kms", "sse_c":
		return true
	case "parts":
		return fields["sse_c"] != nil
	case "version", "written", "written_for", "size", "md5", "etag", "content_encoding":
		return len(compact(fields[name])) <= 100 // A longer value is not valid.
	}
	return false
}

// compactTags removes the escapes that a query parser does not need.
func compactTags(text string) string {
	tags, err := url.ParseQuery(text)
	if err != nil {
		return text
	}
	escape := strings.NewReplacer("%", "%25", "&", "%26", "+", "%2B", ";", "%3B").Replace
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		for _, value := range tags[name] {
			pairs = append(pairs, strings.ReplaceAll(escape(name), "=", "%3D")+"="+escape(value))
		}
	}
	if short := strings.Join(pairs, "&"); utf8.ValidString(short) && len(compact(short)) < len(compact(text)) {
		return short
	}
	return text
}

// largestFirst sorts the names of entries by size. Every process gets the same order.
func largestFirst(entries map[string]any) []string {
	size := func(name string) int { return len(name) + len(compact(entries[name])) }
	return slices.SortedFunc(maps.Keys(entries), func(a, b string) int { return cmp.Or(size(b)-size(a), cmp.Compare(a, b)) })
}

// compact encodes a value without the optional escapes of [json.Marshal].
func compact(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // The value was decoded from JSON.
	return bytes.TrimSpace(b.Bytes())
}
