package importer

import (
	"slices"
	"strings"
	"testing"
)

// Line ends and empty lines change nothing, and every other byte belongs to a key.
func FuzzParseKeys(f *testing.F) {
	f.Add("a/b\n c \r\n\nd")
	f.Fuzz(func(t *testing.T, text string) {
		keys := ParseKeys([]byte(text))
		if again := ParseKeys([]byte("\n" + strings.Join(keys, "\r\n\n"))); !slices.Equal(again, keys) || slices.Contains(keys, "") {
			t.Errorf("%q has the keys %q, and then %q", text, keys, again)
		}
		bare := strings.NewReplacer("\r", "", "\n", "")
		if bare.Replace(strings.Join(keys, "")) != bare.Replace(text) {
			t.Errorf("%q has the keys %q", text, keys)
		}
	})
}
