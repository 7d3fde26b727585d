package objmeta

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/foci-store/foci/client"
)

// FuzzRange checks that a range selects only bytes of the object.
func FuzzRange(f *testing.F) {
	for _, header := range []string{"bytes=1-5", "bytes=7-", "bytes=-5", "bytes=0-9223372036854775807"} {
		f.Add(header, uint32(6))
	}
	f.Fuzz(func(t *testing.T, header string, size uint32) {
		r, err := ParseRange(header)
		if r == nil || err != nil {
			return
		}
		from, length, err := r.Resolve(http.Header{}, &client.Info{Size: int64(size)}, &Attributes{})
		if err == nil && (from < 0 || length < 0 || from+length > int64(size)) {
			t.Errorf("%q selects %d bytes at offset %d of %d bytes", header, length, from, size)
		}
	})
}

// FuzzStoredAttributes checks that the tags and the part sizes in an object's metadata survive encoding.
func FuzzStoredAttributes(f *testing.F) {
	f.Add([]byte(`{"tags":"a=1&b=x+y","parts":"5242880x2,7x1"}`))
	f.Fuzz(func(t *testing.T, meta []byte) {
		a := Decode(meta)
		if tags, err := ParseTags(a.Tags); err == nil {
			if again, err := ParseTags(tags.Encode()); err != nil || !maps.EqualFunc(tags, again, slices.Equal) {
				t.Errorf("the tags %v become %v, %v", tags, again, err)
			}
		}
		if sizes, err := ParseSizes(a.Parts); err == nil {
			if again, err := ParseSizes(sizes.String()); err != nil || !slices.Equal(sizes, again) {
				t.Errorf("the sizes %v become %v, %v", sizes, again, err)
			}
		}
	})
}

// FuzzLockHeaders checks that an accepted lock ignores none of its headers.
func FuzzLockHeaders(f *testing.F) {
	f.Add("COMPLIANCE", "2030-01-02T03:04:05Z", "ON")
	f.Fuzz(func(t *testing.T, mode, until, hold string) {
		lock, err := ParseLock(http.Header{modeHeader: {mode}, RetainUntilHeader: {until}, holdHeader: {hold}})
		if err == nil && (ModeName(lock.Mode) != mode || HoldStatus(lock) != hold || (mode == "") != (until == "")) {
			t.Errorf("the headers %q, %q and %q give %+v", mode, until, hold, lock)
		}
	})
}
