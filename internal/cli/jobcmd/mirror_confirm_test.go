package jobcmd

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/jobs/mirror"
)

func TestReadConfirmed(t *testing.T) {
	t.Parallel()
	review := func(digit, key string) *mirror.Finding {
		return &mirror.Finding{Kind: mirror.Review, Key: key, Detail: "gone", ID: strings.Repeat(digit, mirror.FindingIDLength)}
	}
	asJSON, err := json.Marshal(review("b", "k"))
	if err != nil {
		t.Fatal(err)
	}
	lines := []string{
		"\ufeff" + formatFinding(review("A", "k\n"+formatFinding(review("c", "in a key")))), "",
		string(asJSON), "# " + formatFinding(review("d", "k")), "kept      review", new(failbackResult).text(),
	}
	name := filepath.Join(t.TempDir(), "review.txt")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	ids, err := readConfirmed(name)
	want := []string{review("a", "").ID, review("b", "").ID}
	if got := slices.Sorted(maps.Keys(ids)); err != nil || !slices.Equal(got, want) {
		t.Errorf("got the IDs %q and the error %v, want %q", got, err, want)
	}
	if _, err := parseConfirmed("\nreview photo.jpg"); err == nil || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("a line without an ID returned %v", err)
	}
}

func FuzzParseConfirmed(f *testing.F) {
	f.Add("review 0123456789abcdef0123 k: gone\n{\"kind\":\"review\",\"id\":\"0123456789ABCDEF0123\"}")
	f.Fuzz(func(t *testing.T, text string) {
		ids, _ := parseConfirmed(text)
		for id := range ids {
			if len(id) != mirror.FindingIDLength || strings.Trim(id, "0123456789abcdef") != "" {
				t.Errorf("%q confirms the ID %q", text, id)
			}
		}
	})
}
