package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/s3/reserved"
)

// maxMeta is how much metadata fits into a record beside a version's header.
var maxMeta = foci.MaxMetaLen - len(new(record.Lineage).Append(nil)) - record.VersionHeaderSize

// fullMetadataEntry is the entry of user-defined metadata that names the saved original.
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
	if foci.KindOf(err) == foci.NotFound { // The version got the ID in its metadata.
		return nil
	}
	return err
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
	key := cmp.Or(v.Encryption.Key, m.Session.Client().Bucket(n.Bucket).Encryption.Key)
	_, err := m.Session.Put(ctx, saved, bytes.NewReader(v.Meta), int64(len(v.Meta)), client.PutOptions{Encryption: client.Encryption{Key: key}})
	return shorten(fields, saved), err
}

// shorten adds the name of the saved original to the fields, and deletes the largest entries until the
// encoding fits. User-defined metadata goes first, because tags and checksums affect behavior.
func shorten(fields map[string]any, saved foci.Name) []byte {
	user, _ := fields["metadata"].(map[string]any)
	if user == nil {
		user = map[string]any{}
	}
	delete(fields, "metadata")
	delete(user, fullMetadataEntry)
	userNames, otherNames := largestFirst(user), largestFirst(fields)
	fields["metadata"], user[fullMetadataEntry] = user, saved.Bucket+"/"+saved.Key
	for {
		switch meta := compact(fields); {
		case len(meta) <= maxMeta:
			return meta
		case len(userNames) > 0:
			delete(user, userNames[0])
			userNames = userNames[1:]
		default:
			delete(fields, otherNames[0])
			otherNames = otherNames[1:]
		}
	}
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
