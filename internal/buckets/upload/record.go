package upload

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Reserved is the bucket that holds the S3 gateway's records. Only members and administrators can read
// or write it.
const Reserved = reserved.Bucket

const (
	uploads = reserved.Uploads
	parts   = "part/"
	end     = "\x01\x01" // end terminates the object key, and makes a key such as "a" sort before longer keys such as "ab".
	clipped = "~"        // clipped is the marker that precedes the ID if the key was truncated.
	idLen   = 32
)

// maxKey is how many bytes of an escaped object key fit into a record's key.
const maxKey = foci.MaxKeyLen - len(uploads) - foci.MaxBucketLen - len("/") - len(end) - len(clipped) - idLen

// newID returns a new upload ID. It starts with the time, so the uploads of one key sort by age.
func newID(now time.Time) string {
	var b [idLen / 2]byte
	binary.BigEndian.PutUint64(b[:], uint64(now.UnixNano()))
	_, _ = rand.Read(b[8:]) // never fails
	return hex.EncodeToString(b[:])
}

func validID(id string) bool {
	return len(id) == idLen && strings.Trim(id, "0123456789abcdef") == ""
}

var escapes = strings.NewReplacer("\x01", "\x01\x02")

// escape encodes a key so that it cannot contain the terminator (the constant named end),
// preserving the order of keys. It truncates the result to maxKey bytes, and reports whether the
// whole key fit.
func escape(key string) (text string, whole bool) {
	text = escapes.Replace(key)
	if len(text) <= maxKey {
		return text, true
	}
	n := maxKey
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n], false
}

var unescapes = strings.NewReplacer("\x01\x02", "\x01")

// recordName returns the name of an upload's record.
func recordName(n foci.Name, id string) foci.Name { return Record(uploads, n, id) }

// Record returns the name of a record about object n. Records of one kind sort by object key and
// then by id. The kind argument is the key prefix of the records. The kind and the id may have at
// most 39 bytes together.
func Record(kind string, n foci.Name, id string) foci.Name {
	text, whole := escape(n.Key)
	text = kind + n.Bucket + "/" + text + end
	if !whole {
		text += clipped
	}
	return foci.Name{Bucket: Reserved, Key: text + id}
}

// parseRecord is like [Split], for the record of an upload.
func parseRecord(text string) (key, id string, ok bool) {
	key, id, ok = Split(text)
	return key, id, ok && validID(id)
}

// Split parses the portion of a record's key that follows the bucket. The returned key is empty if
// it was truncated.
func Split(text string) (key, id string, ok bool) {
	at := strings.LastIndex(text, end)
	if at < 0 {
		return "", "", false
	}
	key, id = unescapes.Replace(text[:at]), text[at+len(end):]
	if long, is := strings.CutPrefix(id, clipped); is {
		key, id = "", long
	}
	return key, id, true
}

// From returns the listing prefix that selects the records of the given kind for the objects whose
// keys begin with prefix.
func From(kind, bucket, prefix string) string {
	text, _ := escape(prefix)
	return kind + bucket + "/" + text
}
