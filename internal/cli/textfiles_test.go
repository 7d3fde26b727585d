package cli

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"unicode/utf16"

	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/contexts"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/node/metrics"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

const byteOrderMark = "\ufeff"

// editors are the ways in which editors and shells save the same text.
var editors = map[string]func(string) string{
	"UTF-8 with a mark": func(s string) string { return byteOrderMark + s },
	"CRLF":              crlf,
	"CR":                func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
	"blank lines":       func(s string) string { return "\n" + s + "\n\n" },
	"trailing spaces":   func(s string) string { return strings.ReplaceAll(s, "\n", " \t\n") },
	"no final newline":  func(s string) string { return strings.TrimSuffix(s, "\n") },
	"UTF-16LE":          func(s string) string { return asUTF16(binary.LittleEndian, crlf(s)) },
	"UTF-16BE":          func(s string) string { return asUTF16(binary.BigEndian, s) },
}

func crlf(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }

func asUTF16(order binary.AppendByteOrder, s string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(byteOrderMark + s)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func readString(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// sameFromEveryEditor saves a file as each editor would, and expects load to return what it
// returns for the original file.
func sameFromEveryEditor(t *testing.T, path string, load func() (any, error)) {
	t.Helper()
	original := readString(t, path)
	defer write(t, path, []byte(original))
	want, err := load()
	if err != nil {
		t.Fatalf("%s: %v", filepath.Base(path), err)
	}
	for editor, save := range editors {
		write(t, path, []byte(save(original)))
		if got, err := load(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s, %s: the result differs from that of the original file; error: %v", filepath.Base(path), editor, err)
		}
	}
}

const oneNode = "cluster = \"home\"\n[[node]]\nname = \"a\"\naddr = [\"127.0.0.1:1:2-0\"]\n[[node.backend]]\ngroup = 1\ndir = \"/srv/größe\"\n"

// initTLS runs foci init --tls in a new working directory.
func initTLS(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	write(t, "nodes.toml", []byte(oneNode))
	mustRun(t, "init", "--nodes", "nodes.toml", "--out", "layout.json", "--tls")
}

func TestSettingsFromEveryEditor(t *testing.T) {
	initTLS(t)
	sameFromEveryEditor(t, "nodes.toml", func() (any, error) {
		status, out, errs := fociCommand(t, "init", "--nodes", "nodes.toml")
		if status != statusDone || !strings.Contains(out, `"/srv/größe"`) {
			return nil, fmt.Errorf("%s%s", out, errs)
		}
		return nil, nil
	})
	write(t, "foci.toml", []byte("name = \"a\"\ndir = \"größe\"\n[auth]\ndeny = \"list\"\n"))
	sameFromEveryEditor(t, "foci.toml", func() (any, error) { return settings.Read("foci.toml") })
	sameFromEveryEditor(t, "layout.json", func() (any, error) { return identity.LoadLayout(vfs.OS(), ".", "layout.json") })

	id := identity.Identity{Cluster: "home"}
	id.Node[0] = 1
	if err := id.Save(vfs.OS(), "."); err != nil {
		t.Fatal(err)
	}
	sameFromEveryEditor(t, identity.File, func() (any, error) {
		id, _, err := identity.Load(vfs.OS(), ".")
		return id, err
	})

	withoutContexts(t)
	if err := contexts.Change(func(all *contexts.All) error {
		return all.Add(contexts.Context{Name: "home", Remotes: []string{"127.0.0.1:1"}})
	}); err != nil {
		t.Fatal(err)
	}
	config, err := os.UserConfigDir()
	if err != nil {
		t.Fatal(err)
	}
	sameFromEveryEditor(t, filepath.Join(config, "foci", "contexts.json"), func() (any, error) { return contexts.Load() })
}

func TestSyntaxErrorsNameTheirCause(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{
		"#\ncluster =\u00a0\"home\"\n": "no-break space",
		"#\ncluster = “home”\n":        "typographic quotes",
		"c\x00l\x00":                   "UTF-16 without a byte order mark",
	} {
		write(t, "file.toml", []byte(text))
		for _, command := range []string{"init --nodes file.toml", "serve --config file.toml"} {
			if status, _, errs := fociCommand(t, strings.Fields(command)...); status == statusDone || !strings.Contains(errs, want) {
				t.Errorf("foci %s with %q: status %d: %s", command, text, status, errs)
			}
		}
	}
	if _, _, errs := fociCommand(t, "init", "--nodes", "-"); !strings.Contains(errs, "no cluster name") {
		t.Errorf("an empty nodes file: %s", errs)
	}
}

func TestSecretsFromEveryEditor(t *testing.T) {
	initTLS(t)
	sameFromEveryEditor(t, "cluster.key", func() (any, error) { return auth.LoadKey(files.OS(), "cluster.key") })
	sameFromEveryEditor(t, "client.credential", func() (any, error) {
		c, err := auth.LoadCredential(files.OS(), "client.credential", nil)
		if err != nil {
			return nil, err
		}
		return c.Certificates().Name().String(), nil
	})
	for _, path := range []string{"node-a.pem", "node-a.key", "ca.pem", "ca.key"} {
		sameFromEveryEditor(t, path, func() (any, error) {
			c, err := auth.LoadCertificates(files.OS(), auth.Files{Cert: "node-a.pem", Key: "node-a.key", CA: "ca.pem", IssuingKey: "ca.key"}, slog.New(slog.DiscardHandler))
			if err != nil {
				return nil, err
			}
			return c.Name().String(), nil
		})
	}
	for _, path := range []string{"node-a.pem", "node-a.key"} {
		sameFromEveryEditor(t, path, func() (any, error) {
			f := listeners{certificate: new(atomic.Pointer[tls.Certificate])}
			var c settings.Node
			c.S3.Cert, c.S3.Key = "node-a.pem", "node-a.key"
			if err := f.reload(&c); err != nil {
				return nil, err
			}
			return f.certificate.Load().Certificate, nil
		})
	}
	write(t, "secret", []byte("0123456789abcdefghijklmnopqrstuvwxyz\n"))
	sameFromEveryEditor(t, "secret", func() (any, error) { return (&secretFlag{"secret"}).read(&app{}) })
	sameFromEveryEditor(t, "secret", func() (any, error) { return metrics.LoadToken(files.OS(), "secret") })
}

func TestBackupManifestFromEveryEditor(t *testing.T) {
	startNodes(t, 1, nil)
	dir := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "put", "docs/empty")
	mustRun(t, "backup", dir)
	sameFromEveryEditor(t, filepath.Join(dir, archive.ManifestName), func() (any, error) { return archive.ReadManifest(vfs.OS(), dir) })
}

func TestObjectContentIsNotDecoded(t *testing.T) {
	startNodes(t, 1, nil)
	t.Chdir(t.TempDir())
	for editor, save := range editors {
		content := save("one\ntwo\n")
		write(t, "file", []byte(content))
		mustRun(t, "put", "docs/put", "file")
		mustRun(t, "cp", "file", "foci://docs/copied")
		for _, key := range []string{"docs/put", "docs/copied"} {
			if got, _ := mustRun(t, "get", key); got != content {
				t.Errorf("%s, %s: got %q, want %q", editor, key, got, content)
			}
		}
	}
}

// FuzzSecretFile checks that a secret stays the same when only line ends follow it.
func FuzzSecretFile(f *testing.F) {
	f.Add([]byte("0123456789abcdefghij\r\n"))
	f.Add([]byte(asUTF16(binary.LittleEndian, "0123456789abcdefghij")))
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := (&secretFlag{"-"}).read(&app{stdin: bytes.NewReader(text)})
		plain := strings.TrimRight(string(text), "\r\n")
		if len(text) <= maxSecretFile && account.CheckSecret(plain) == nil && (err != nil || got != plain) {
			t.Errorf("got %q, %v; want %q", got, err, plain)
		}
	})
}
