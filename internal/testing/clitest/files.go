package clitest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/foci-store/foci/internal/testing/bubble"
)

// WriteLoopbackKeyPair writes a certificate for 127.0.0.1 and its key. It returns the configuration of a
// client that trusts the certificate.
func WriteLoopbackKeyPair(t *testing.T, certFile, keyFile string) *tls.Config {
	t.Helper()
	lender := bubble.TLSServer(t, nil)
	defer lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	if err = errors.Join(err,
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600),
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw}), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(lender.Certificate())
	return &tls.Config{RootCAs: roots}
}

// WriteFile writes a file that only its owner can read.
func WriteFile(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// ReadFile returns the content of a file.
func ReadFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// ByteOrderMark is the character that some editors write at the start of a file.
const ByteOrderMark = "\ufeff"

// Editors are the ways in which editors and shells save the same text.
var Editors = map[string]func(string) string{
	"UTF-8 with a mark": func(s string) string { return ByteOrderMark + s },
	"CRLF":              crlf,
	"CR":                func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
	"blank lines":       func(s string) string { return "\n" + s + "\n\n" },
	"trailing spaces":   func(s string) string { return strings.ReplaceAll(s, "\n", " \t\n") },
	"no final newline":  func(s string) string { return strings.TrimSuffix(s, "\n") },
	"UTF-16LE":          func(s string) string { return AsUTF16(binary.LittleEndian, crlf(s)) },
	"UTF-16BE":          func(s string) string { return AsUTF16(binary.BigEndian, s) },
}

func crlf(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }

// AsUTF16 encodes s as UTF-16 with a byte order mark.
func AsUTF16(order binary.AppendByteOrder, s string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(ByteOrderMark + s)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// SameFromEveryEditor saves a file as each editor would, and expects load to return what it
// returns for the original file.
func SameFromEveryEditor(t *testing.T, path string, load func() (any, error)) {
	t.Helper()
	original := string(ReadFile(t, path))
	defer WriteFile(t, path, []byte(original))
	want, err := load()
	if err != nil {
		t.Fatalf("%s: %v", filepath.Base(path), err)
	}
	for editor, save := range Editors {
		WriteFile(t, path, []byte(save(original)))
		if got, err := load(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s, %s: the result differs from that of the original file; error: %v", filepath.Base(path), editor, err)
		}
	}
}
