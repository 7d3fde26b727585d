package transfer

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/buckets/objmeta"
)

func TestMtimeFormat(t *testing.T) {
	for text, ns := range map[string]int64{"0": 0, "1700000000": 17e17, "1700000000.25": 17e17 + 25e7, "0.000000001": 1, "-1.5": -15e8} {
		if got := formatMtime(time.Unix(0, ns)); got != text {
			t.Errorf("%d ns is formatted as %q, want %q", ns, got, text)
		}
		if got, err := parseMtime(text); err != nil || got.UnixNano() != ns {
			t.Errorf("%q is parsed as %v, %v", text, got, err)
		}
	}
	if got, err := parseMtime("1970-01-01T01:00:02.5+01:00"); err != nil || got.UnixNano() != 25e8 {
		t.Errorf("RFC 3339 is parsed as %v, %v", got, err)
	}
	for _, text := range []string{"", "soon", "1e9", "1.2.3", "1.-2", "+1", "99999999999", "9999-01-01T00:00:00Z"} {
		if got, err := parseMtime(text); err == nil {
			t.Errorf("%q is parsed as %v", text, got)
		}
	}
}

func TestParseMode(t *testing.T) {
	for text, want := range map[string]fs.FileMode{"100644": 0o644, "0100600": 0o600, "755": 0o755, "107755": 0o755, "100000": 0} {
		if got, err := parseMode(text); err != nil || got != want {
			t.Errorf("%q is parsed as %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "rw", "-1", "33188", "33261", "120777", "40755", "20666", "1100644"} {
		if got, err := parseMode(text); err == nil {
			t.Errorf("%q is parsed as %v", text, got)
		}
	}
}

func TestEditMetaKeepsForeignMetadata(t *testing.T) {
	for _, meta := range []string{"binary", `{"own":1}`, `{} more`, `[1]`} {
		if got, err := editMeta([]byte(meta), func(*objmeta.Attributes) {}); !errors.Is(err, errForeignMeta) {
			t.Errorf("%s became %s, %v", meta, got, err)
		}
	}
}

func FuzzAttributes(f *testing.F) {
	f.Add("1700000000.25")
	f.Add("104755")
	f.Add("2026-01-02T03:04:05Z")
	f.Fuzz(func(t *testing.T, text string) {
		if mode, _ := parseMode(text); mode&^fs.ModePerm != 0 {
			t.Errorf("%q gives the mode %v", text, mode)
		}
		if at, err := parseMtime(text); err == nil {
			if again, err := parseMtime(formatMtime(at)); err != nil || !again.Equal(at) {
				t.Errorf("%q gives %v, and then %v, %v", text, at, again, err)
			}
		}
	})
}

// An accepted list of modes is short, and survives a round trip.
func FuzzFolderModes(f *testing.F) {
	for _, text := range []string{"700/755", "755", "", "7/", "1000", strings.Repeat("711/", 70) + "0"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parseFolderModes(text)
		if err != nil || len(m) == 0 {
			return
		}
		if again, err := parseFolderModes(m.String()); err != nil || len(m) > maxFolderModes || !slices.Equal(m, again) {
			t.Errorf("%q gives %v, and then %v: %v", text, m, again, err)
		}
	})
}
