package container

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestExpandDisks(t *testing.T) {
	for pattern, want := range map[string]string{
		"/d{1...3}":           "/d1 /d2 /d3",
		"/d{08...10}/foci":    "/d08/foci /d09/foci /d10/foci",
		"/d{9...10}":          "/d9 /d10",
		"/r{1...2}/sd{a...b}": "/r1/sda /r1/sdb /r2/sda /r2/sdb",
		"/{plain}":            "/{plain}",
	} {
		if got, err := expandDisks([]string{pattern}); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v, want %s", pattern, got, err, want)
		}
	}
	for pattern, want := range map[string]string{
		"/d{1..4}": "three dots", "/d{4...1}": "rising", "/d{x...z}": "rising", "/d{...}": "rising",
		"/d{1...4000000000}": "more than 256", "/d{1...20}/{1...20}": "more than 256",
	} {
		_, err := expandDisks([]string{pattern})
		wantError(t, pattern, err, want)
	}
	literal := []string{filepath.Join(t.TempDir(), "d{1...2}")}
	must(t, os.Mkdir(literal[0], 0o700))
	if got, err := expandDisks(literal); err != nil || !slices.Equal(got, literal) {
		t.Errorf("an existing directory becomes %q, %v", got, err)
	}
}

func FuzzExpandRanges(f *testing.F) {
	f.Add("/r{1...2}/sd{0a...f}{1..2}")
	f.Fuzz(func(t *testing.T, pattern string) {
		paths, err := expandRanges(pattern)
		if err == nil && (len(paths) == 0 || len(paths) > maxDisks) {
			t.Errorf("%q stands for %d paths", pattern, len(paths))
		}
	})
}
