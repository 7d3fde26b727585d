package metrics

import (
	"bytes"
	"crypto/sha256"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

// FuzzLoadToken checks that a file with one plain line gives exactly that line as the token.
func FuzzLoadToken(f *testing.F) {
	f.Add([]byte("0123456789abcdef\r\n"))
	f.Add([]byte("\ufeff0123456789abcdef \n"))
	plain := regexp.MustCompile(`^[!-~]{16,1000}[\r\n]{0,9}$`)
	f.Fuzz(func(t *testing.T, text []byte) {
		path := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		token, err := LoadToken(files.OS(), path)
		if err != nil && foci.KindOf(err) != foci.Invalid {
			t.Fatal(err)
		}
		if plain.Match(text) && (err != nil || token.sum != sha256.Sum256(bytes.TrimSpace(text))) {
			t.Errorf("the token differs from the line: %v", err)
		}
	})
}
