package reserved

import (
	"bytes"
	"testing"
)

func TestCopiedMeta(t *testing.T) {
	for meta, want := range map[string]string{
		`{"tags":"a=1","version":"v","written":1,"md5":"AA=="}`: `{"md5":"AA==","tags":"a=1"}`,
		`{"written":1,"written_for":2}`:                         `{}`,
		`{"size":1, "etag":"e"}`:                                `{"size":1, "etag":"e"}`,
		`{"version":"1.2"}`:                                     `{"version":"1.2"}`,
		`{"s3_acl":"READ=ben"}`:                                 `{"s3_acl":"private"}`,
		"not JSON":                                              "not JSON",
	} {
		if got := string(CopiedMeta([]byte(meta))); got != want {
			t.Errorf("CopiedMeta(%s) = %s, want %s", meta, got, want)
		}
	}
}

// A copy of a copy has the same metadata as the first copy.
func FuzzCopiedMeta(f *testing.F) {
	f.Add([]byte(`{"version":"v","etag":"e"}`))
	f.Fuzz(func(t *testing.T, meta []byte) {
		first := CopiedMeta(meta)
		if second := CopiedMeta(first); !bytes.Equal(first, second) {
			t.Errorf("%q became %q and then %q", meta, first, second)
		}
	})
}
