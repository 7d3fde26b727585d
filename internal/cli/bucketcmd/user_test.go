package bucketcmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
)

// FuzzSecretFile checks that a secret stays the same when only line ends follow it.
func FuzzSecretFile(f *testing.F) {
	f.Add([]byte("0123456789abcdefghij\r\n"))
	f.Add([]byte("\xff\xfe" + strings.Repeat("a\x00", 20))) // This seed is in UTF-16.
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := (&secretFlag{"-"}).read(&command.App{Stdin: bytes.NewReader(text)})
		plain := strings.TrimRight(string(text), "\r\n")
		if len(text) <= maxSecretFile && account.CheckSecret(plain) == nil && (err != nil || got != plain) {
			t.Errorf("got %q, %v; want %q", got, err, plain)
		}
	})
}
