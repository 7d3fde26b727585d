package jobcmd

import (
	"strings"
	"testing"
)

func TestParseMirrorTarget(t *testing.T) {
	for text, want := range map[string]string{
		"site": "site photos", "site/copy": "site copy", "site:copy/": "site copy",
		"": "", "site/": "", "/copy": "", "site/copy/prefix": "", "https://example.com": "",
	} {
		name, bucket, err := parseMirrorTarget(text, "photos")
		if got := name + " " + bucket; (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("parseMirrorTarget(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzParseMirrorTarget(f *testing.F) {
	f.Add("site/copy", "photos")
	f.Fuzz(func(t *testing.T, text, source string) {
		name, bucket, err := parseMirrorTarget(text, source)
		if err == nil && (name == "" || bucket == "" || strings.ContainsAny(name+bucket, ":/")) {
			t.Errorf("%q and %q were parsed as %q and %q", text, source, name, bucket)
		}
	})
}
