package e2e

import (
	"bytes"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	secretWord  = "confidential-7f3a91c2"
	controlWord = "unencrypted-52be08d4"
)

// secretText returns content of the given size that repeats secretWord and differs for each label.
func secretText(label string, size int) string {
	return strings.Repeat(secretWord+label, size/len(secretWord))[:size]
}

// safe is a cluster with debug logs that holds encrypted objects.
type safe struct {
	*cluster
	t      *testing.T
	output strings.Builder // output holds the messages of all commands.
}

// startSafe starts a cluster whose gateway takes requests from this machine as secure, which SSE-C needs.
func startSafe(t *testing.T) *safe {
	c := startCluster(t)
	c.stop()
	for i := range c.size {
		path := filepath.Join(c.dir, fmt.Sprint("n", i+1), "foci.toml")
		text, err := os.ReadFile(path)
		must(t, err)
		verbose := regexp.MustCompile(`(?m)^log = .*$`).ReplaceAll(text, []byte(`log = "debug"`))
		if bytes.Equal(verbose, text) {
			t.Fatalf("%s does not set the log level:\n%s", path, text)
		}
		if i == 0 {
			verbose = fmt.Appendf(verbose, "\n[s3]\nlisten = %q\ntrusted_proxies = [\"127.0.0.1\"]\n", c.s3)
		}
		must(t, os.WriteFile(path, verbose, 0o600))
	}
	c.args = []string{"--s3", ""}
	must(t, c.start())
	c.useAdmin()
	return &safe{cluster: c, t: t}
}

func (s *safe) file(name string) string { return filepath.Join(s.dir, name) }

// try runs a command as the administrator.
func (s *safe) try(stdin string, args ...string) (stdout string, err error) {
	stdout, stderr, status := s.run(strings.NewReader(stdin), args...)
	if s.output.WriteString(stderr); args[0] != "get" && args[0] != "stat" {
		s.output.WriteString(stdout)
	}
	if status != 0 {
		err = fmt.Errorf("foci %q: exit status %d: %s", args, status, stderr)
	}
	return stdout, err
}

func (s *safe) foci(stdin string, args ...string) string {
	s.t.Helper()
	stdout, err := s.try(stdin, args...)
	must(s.t, err)
	return strings.TrimSuffix(stdout, "\n")
}

// eventually repeats a command that fails until the nodes have reloaded their keys or are reachable again.
func (s *safe) eventually(args ...string) {
	s.t.Helper()
	testwait.Until(s.t, patience, strings.Join(args, " "), func() error {
		_, err := s.try("", args...)
		return err
	})
}

// dial connects as the administrator.
func (s *safe) dial() *client.Client {
	c, err := client.Dial(s.t.Context(), client.Config{Remotes: s.remotes(), Credential: s.file("admin.credential"), Timeout: patience})
	must(s.t, err)
	return c
}

// withHome calls use with the file system "home".
func (s *safe) withHome(use func(*focifs.FS)) {
	c := s.dial()
	defer c.Close()
	home, err := focifs.Open(s.t.Context(), c, "home", focifs.Options{})
	must(s.t, err)
	use(home)
	must(s.t, home.Close())
}

// withCustomerKey sends an SSE-C request, and returns the body of the response.
func (s *safe) withCustomerKey(method, path, body string, key []byte) string {
	s.t.Helper()
	clusterKey, err := auth.LoadKey(files.OS(), s.file("cluster.key"))
	must(s.t, err)
	pair, err := account.NewPair(clusterKey, "foci", rights.Data())
	must(s.t, err)
	r, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.s3+"/"+path, strings.NewReader(body))
	must(s.t, err)
	const prefix = "X-Amz-Server-Side-Encryption-Customer-"
	sum := md5.Sum(key)
	r.Header.Set(prefix+"Algorithm", "AES256")
	r.Header.Set(prefix+"Key", base64.StdEncoding.EncodeToString(key))
	r.Header.Set(prefix+"Key-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	sigv4.Sign(r, pair.AccessKey, pair.SecretKey, "", time.Now())
	r.Header.Set("X-Forwarded-Proto", "https")
	r.Header.Set("X-Forwarded-For", "127.0.0.1")
	response, err := http.DefaultClient.Do(r)
	must(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s %s: status %d, %.500s, %v", method, path, response.StatusCode, text, err)
	}
	return string(text)
}

// secrets is the content that a test has written.
type secrets struct {
	objects     map[string]string // objects maps the arguments of foci get to the content.
	files       map[string]string
	customer    map[string]string
	customerKey []byte
}

// write writes every kind of encrypted content under names that begin with the round.
func (w *secrets) write(s *safe, round string) {
	const large = foci.MaxPayload + 100_000
	put := func(key string, size int, flags ...string) string {
		w.objects[key] = secretText(key, size)
		return s.foci(w.objects[key], append([]string{"put", key, "--meta", "note=" + secretWord}, flags...)...)
	}
	add := func(key string, size int, flags ...string) {
		w.objects[key] += secretText("more", size)
		s.foci(secretText("more", size), append([]string{"append", key}, flags...)...)
	}
	docs, vault := "docs/"+round, "vault/"+round
	put(docs+"small", 1000, "--encrypt")
	put(docs+"large", large, "--encrypt")
	put(docs+"log", 1000, "--encrypt")
	add(docs+"log", 1000)
	add(docs+"log", large)
	version := put(docs+"cas", 1000, "--encrypt", "--if-absent")
	add(docs+"cas", 1000, "--if-version", version)
	s.foci("", "update", docs+"cas", "--", "cat")
	s.foci("", "cp", "foci://"+docs+"large", "foci://"+docs+"shared")
	s.foci("", "cp", "foci://"+docs+"small", "foci://other/"+round)
	w.objects[docs+"shared"], w.objects["other/"+round] = w.objects[docs+"large"], w.objects[docs+"small"]

	id := put(vault, 70_000) // This bucket has a default key.
	w.objects[vault+" --version "+id] = w.objects[vault]
	put(vault, 2000)
	add(vault, 1000)

	w.customer[docs+"customer"] = secretText(round, 200_000)
	s.withCustomerKey(http.MethodPut, docs+"customer", w.customer[docs+"customer"], w.customerKey)
	s.withHome(func(home *focifs.FS) {
		for name, size := range map[string]int{round + secretWord: 100, round + "blocks": 1 << 20} {
			w.files[name] = secretText(name, size)
			must(s.t, home.WriteFile(name, []byte(w.files[name]), 0o644))
		}
	})
}

// checkObject reads an object with the Go client. args is a key of secrets.objects: a name, and optionally "--version ID".
func checkObject(t *testing.T, session *client.Session, args, want string) {
	key, id, _ := strings.Cut(args, " --version ")
	name, err := foci.ParseName(key)
	must(t, err)
	o, err := session.Get(t.Context(), name, client.GetOptions{VersionID: client.VersionID(id)})
	must(t, err)
	defer o.Close()
	if got, err := io.ReadAll(o); err != nil || string(got) != want {
		t.Errorf("%s has %d bytes that differ from the %d written bytes: %v", args, len(got), len(want), err)
	}
	if o.Encryption.Key != client.DefaultKey || !bytes.Contains(o.Meta, []byte(secretWord)) {
		t.Errorf("%s has lost its encryption or its metadata: %v, %q", args, o.Encryption, o.Meta)
	}
}

// check reads all content. Commands are expensive, so without FOCI_FULL they read only the objects of one round,
// and the Go client reads the rest.
func (w *secrets) check(s *safe, commandRound string) {
	t, c := s.t, s.dial()
	defer c.Close()
	for args, want := range w.objects {
		if !strings.Contains(args, testmain.Size(commandRound, "")) {
			checkObject(t, c.Session(client.SessionOptions{}), args, want)
			continue
		}
		if got := s.foci("", append([]string{"get"}, strings.Fields(args)...)...); got != want {
			t.Errorf("%s has %d bytes that differ from the %d written bytes", args, len(got), len(want))
		}
		if got := s.foci("", append([]string{"stat"}, strings.Fields(args)...)...); !strings.Contains(got, "master key default") || !strings.Contains(got, secretWord) {
			t.Errorf("%s has lost its encryption or its metadata:\n%s", args, got)
		}
	}
	for key, want := range w.customer {
		if s.withCustomerKey(http.MethodGet, key, "", w.customerKey) != want {
			t.Errorf("%s has other content", key)
		}
		if out, err := s.try("", "get", key); err == nil || out != "" {
			t.Errorf("foci get %s returns %d bytes without the customer's key: %v", key, len(out), err)
		}
	}
	s.withHome(func(home *focifs.FS) {
		for name, want := range w.files {
			if got, err := home.ReadFile(name); err != nil || string(got) != want {
				t.Errorf("file %s has %d bytes that differ from the %d written bytes: %v", name, len(got), len(want), err)
			}
		}
	})
}

// wantOnlyControl fails unless the plain object is the only needle below dir.
func wantOnlyControl(t *testing.T, n needles, dir string) {
	t.Helper()
	if found := n.below(t, dir); len(found) != 1 || found["the plain object"] == "" {
		t.Errorf("%s must reveal the plain object and nothing else, but reveals %q", dir, found)
	}
}

// search looks for the needles in the nodes' directories, in their logs and in the output of the commands.
func (s *safe) search(n needles) {
	s.t.Helper()
	for i := range s.size {
		wantOnlyControl(s.t, n, s.file(fmt.Sprint("n", i+1)))
	}
	logs := s.stderr.String()
	if !strings.Contains(strings.ToLower(logs), "debug") || len(logs) >= maxSaid {
		s.t.Errorf("the %d bytes of logs have no debug messages, or are truncated", len(logs))
	}
	if found := n.in([]byte(logs + s.output.String())); len(found) > 0 {
		s.t.Errorf("the logs reveal %q", found)
	}
}

func TestEncryptedDataIsNeverStoredInPlainText(t *testing.T) {
	t.Parallel()
	s, backup := startSafe(t), filepath.Join(t.TempDir(), "backup")
	w := secrets{objects: map[string]string{}, files: map[string]string{}, customer: map[string]string{}, customerKey: []byte(rand.Text() + "012345")}
	n := needles{}
	n.add("content", []byte(secretWord))
	n.add("the plain object", []byte(controlWord))
	n.add("the customer's key", w.customerKey)
	s.foci("", "bucket", "create", "vault")
	s.foci("", "bucket", "set", "vault", "--versioning", "enabled", "--encrypt")
	s.foci("", "fs", "create", "home", "--encrypt")
	if testmain.Size(false, true) { // Only the full run needs this round, because the third round also writes while all nodes are up.
		w.write(s, "first-")
	}

	// Node n3 can get the second round and the plain object only from the other replicas.
	must(t, s.kill("n3"))
	w.write(s, "second-")
	s.foci(controlWord, "put", "docs/control")
	must(t, s.serve("n3"))
	s.eventually("repair", "run", "--wait")
	s.search(n)

	s.foci("", "master-key", "create", "--next", "--master-key-file", s.file("master.key"))
	testwait.Until(t, patience, "the rotation", func() error {
		if out, err := s.try("", "master-key", "rotate"); err != nil || !strings.Contains(out, "rotated") {
			return fmt.Errorf("%s: %w", out, err)
		}
		return nil
	})
	w.write(s, "third-")
	s.foci("", "compact", "--wait")
	s.foci("", "backups", "create", "--plain", backup)
	s.foci("", "backups", "verify", backup)
	w.check(s, "second-")
	s.stop()
	n.addBackupKeys(t, n.addMasterKeys(t, s.file("master.key")), backup)
	s.search(n)
	wantOnlyControl(t, n, backup)

	restored := startSafe(t)
	if _, err := restored.try("", "restore", backup); err == nil || !strings.Contains(err.Error(), "master key default") {
		t.Fatalf("a restore without the master key: %v", err)
	}
	restored.stop()
	text, err := os.ReadFile(s.file("master.key"))
	must(t, err)
	must(t, os.WriteFile(restored.file("master.key"), text, 0o600))
	must(t, restored.start())
	restored.foci("", "restore", backup) // This command would refuse a cluster in which the first one had stored an object.
	restored.foci("", "confirm-restore", "--yes")
	restored.eventually("repair", "run", "--wait")
	w.check(restored, "third-")
	restored.stop()
	restored.search(n)
}
