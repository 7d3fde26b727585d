package mediatype

import (
	"mime"
	"strings"
	"testing"
)

func TestForName(t *testing.T) {
	for name, want := range map[string]string{
		"site/index.html": "text/html",
		"IMG_1.JPG":       "image/jpeg",
		"a.tar.gz":        "application/gzip",
		"a.html/README":   "",
		"a.html/":         "",
		"a.unknown":       "",
		"":                "",
	} {
		if got := ForName(name); got != want {
			t.Errorf("ForName(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestTableIsValid(t *testing.T) {
	for ext, value := range byExtension {
		if parsed, _, err := mime.ParseMediaType(value); err != nil || parsed != value || ext != strings.ToLower(ext) {
			t.Errorf("%s has the invalid type %q: %v", ext, value, err)
		}
	}
}
