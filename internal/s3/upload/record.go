package upload

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/reserved"
)

// Reserved is the bucket with the records of S3: only the cluster reads and writes it.
const Reserved = reserved.Bucket

const (
	uploads = reserved.Uploads
	parts   = "part/"
	end     = "\x01\x01" // of a key: below all that may follow an equal beginning
	clipped = "~"        // before the id: the key is longer
	idLen   = 32
)

// maxKey is how many bytes of an escaped key fit the key of a record.
const maxKey = foci.MaxKeyLen - len(uploads) - foci.MaxBucketLen - len("/") - len(end) - len(clipped) - idLen

// newID draws the id of an upload that begins now: uploads of one key sort by their ages.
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

// escape writes a key so that nothing in it looks like the end, and the order stays. It
// reports whether all of it fits.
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

// recordName is the object that stands for an upload.
func recordName(n foci.Name, id string) foci.Name { return Record(uploads, n, id) }

// Record names a record of an object: records of one kind sort as their objects' keys do,
// then by id. A kind and an id may have 39 bytes together.
func Record(kind string, n foci.Name, id string) foci.Name {
	text, whole := escape(n.Key)
	text = kind + n.Bucket + "/" + text + end
	if !whole {
		text += clipped
	}
	return foci.Name{Bucket: Reserved, Key: text + id}
}

// parseRecord is Split for uploads.
func parseRecord(text string) (key, id string, ok bool) {
	key, id, ok = Split(text)
	return key, id, ok && validID(id)
}

// Split reads the key of a record behind its bucket. The key of the object is empty if it
// does not fit.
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

// Clipped reports whether a record's name does not have all of the key.
func Clipped(record foci.Name) bool { return strings.Contains(record.Key, end+clipped) }

// From is the least prefix of a kind's records of keys with a prefix.
func From(kind, bucket, prefix string) string {
	text, _ := escape(prefix)
	return kind + bucket + "/" + text
}
