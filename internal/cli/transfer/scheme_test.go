package transfer

import (
	"errors"
	"strings"
	"testing"
)

func TestPathsThatResembleURLs(t *testing.T) {
	for _, path := range []string{"./s3://docs", "s3:/docs", "s3:", "C://Users", "cache/https://example.com", "/a://b"} {
		if got, err := ParsePlace(path); err != nil || got != (Place{Path: path}) {
			t.Errorf("%s: got %+v, %v; want a local path", path, got, err)
		}
	}
}

// FuzzParsePlace checks that no URL becomes a local path, and that bucket and key are unchanged.
func FuzzParsePlace(f *testing.F) {
	for _, seed := range []string{"s3://docs/a", "git+ssh://host", "Foci://docs/https://a", "./a"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		p, err := ParsePlace(s)
		var bad *ArgumentError
		switch {
		case err != nil && !errors.As(err, &bad):
			t.Errorf("not a usage error: %v", err)
		case err != nil:
		case !p.Remote && (p.Path != s || SchemeOf(s) != ""):
			t.Errorf("local path %q", p.Path)
		case p.Remote && !strings.HasSuffix(s, p.Bucket+"/"+p.Key) && !strings.HasSuffix(s, "//"+p.Bucket):
			t.Errorf("bucket %q, key %q", p.Bucket, p.Key)
		}
	})
}
