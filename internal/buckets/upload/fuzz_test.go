package upload

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// FuzzRecordKey checks that the key of a record gives back the object's key and the ID, and that no key makes a parser panic.
func FuzzRecordKey(f *testing.F) {
	f.Add("photos/a b.jpg")
	f.Add("00001/0123456789abcdef0123456789abcdef/AAAA_w==/x")
	f.Add(end + clipped)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = parsePart(text)
		_ = listedNumber(text)
		_, _, _ = parseRecord(text)
		name := foci.Name{Bucket: "bucket", Key: text}
		if name.Validate() != nil {
			return
		}
		_, isWhole := escape(text)
		key, id, ok := Split(strings.TrimPrefix(Record(uploads, name, "id").Key, uploads+"bucket/"))
		if !ok || id != "id" || isWhole && key != text || !isWhole && key != "" {
			t.Errorf("the record of %q gives the key %q and the ID %q, and ok is %t", text, key, id, ok)
		}
	})
}
