package held_test

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestMain(m *testing.M) {
	testmain.Parallel()
	os.Exit(m.Run())
}

// site is a whole server with an administrator's clients.
type site struct {
	*testserver.Cluster
	t       *testing.T
	client  *client.Client
	session *client.Session
	admin   account.Pair
	http    *http.Client
}

func inBubble(t *testing.T, test func(*testing.T)) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, test)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, cfg testserver.Config) *site {
	s := &site{Cluster: testserver.Start(t, cfg), t: t}
	s.client = s.Client()
	s.session, s.http = s.client.Session(client.SessionOptions{}), &http.Client{Transport: s.Transport()}
	s.admin.AccessKey, s.admin.SecretKey = s.Keys()
	return s
}

// replace starts a new server that can open the secrets of s.
func (s *site) replace() *site {
	next := start(s.t, testserver.Config{})
	var keys []auth.Key
	for _, of := range []*site{next, s} {
		key, err := auth.LoadKey(files.OS(), filepath.Join(of.Dir(0), credential.KeyFile))
		must(s.t, err)
		keys = append(keys, key)
	}
	must(s.t, os.WriteFile(filepath.Join(next.Dir(0), credential.KeyFile), auth.KeysText(keys...), 0o600))
	bubble.Sleep(10 * time.Second)
	return next
}

var anonymous account.Pair

// send returns the status and the body of an S3 request. The headers are pairs of a name and a value.
func (s *site) send(by account.Pair, method, path, body string, headers ...string) (int, string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.S3URL(0)+"/"+path, strings.NewReader(body))
	must(s.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if by != anonymous {
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		r = signer.SignV4(*r, by.AccessKey, by.SecretKey, "", "us-east-1")
	}
	response, err := s.http.Do(r)
	must(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(s.t, err)
	return response.StatusCode, string(text)
}

// do sends an administrator's request that must succeed.
func (s *site) do(method, path, body string, headers ...string) string {
	s.t.Helper()
	status, text := s.send(s.admin, method, path, body, headers...)
	if status >= 300 {
		s.t.Fatalf("%s %s: %d %s", method, path, status, text)
	}
	return text
}

// want checks the status of a GET request, after the gateway's caches have expired.
func (s *site) want(status int, by account.Pair, path string) string {
	s.t.Helper()
	bubble.Sleep(2 * time.Second)
	got, text := s.send(by, http.MethodGet, path, "")
	if got != status {
		s.t.Errorf("GET %s by %q: %d %s, want %d", path, by.AccessKey, got, text, status)
	}
	return text
}

func (s *site) addUser(name, may string) account.Pair {
	r, err := rights.Parse(may)
	must(s.t, err)
	pair := account.Pair{AccessKey: name, SecretKey: account.NewSecret()}
	must(s.t, account.Users{Session: s.session}.Add(s.t.Context(), name, r, pair.SecretKey))
	return pair
}

const (
	publicStatement = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/open/*"}`
	denyStatement   = `{"Sid":"<damage>","Effect":"Deny","Principal":{"AWS":"ann"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/secret/*"}`
	docsPolicy      = `{"Version":"2012-10-17","Statement":[` + publicStatement + `,` + denyStatement + `]}`
	enableACLs      = `<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>`
	expireLogs      = `<LifecycleConfiguration><Rule><ID>logs</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter>` +
		`<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>`
)

// fillDocs creates the bucket docs, and returns the user ann. The policy publishes open/a and denies secret/a to ann. The
// object shared has a public ACL.
func (s *site) fillDocs() (ann account.Pair) {
	ann = s.addUser("ann", "*=r")
	s.do("PUT", "docs", "")
	s.do("PUT", "docs?ownershipControls=", enableACLs)
	s.do("PUT", "docs?policy=", docsPolicy)
	s.do("PUT", "docs?lifecycle=", expireLogs)
	s.do("PUT", "docs/open/a", "open")
	s.do("PUT", "docs/secret/a", "secret")
	s.do("PUT", "docs/shared", "shared", "X-Amz-Acl", "public-read")
	return ann
}

// backUp backs up the server to a new repository in dir.
func (s *site) backUp() (dir string) {
	dir = s.t.TempDir()
	_, err := backup.SaveTo(s.t.Context(), s.client, repo.Directory(dir), backup.Plan{}, backup.Options{})
	must(s.t, err)
	return dir
}

func open(t *testing.T, store repo.Store) backup.Source {
	from, err := backup.Choose(t.Context(), store, backup.Choice{})
	must(t, err)
	return from
}

func (s *site) restore(dir string) (backup.Report, error) {
	return backup.RestoreFrom(s.t.Context(), s.client, open(s.t, repo.Directory(dir)), backup.Options{})
}

func (s *site) restorePart(dir string, q backup.Request) error {
	q.Bucket = "docs"
	_, err := backup.RestorePart(s.t.Context(), s.client, open(s.t, repo.Directory(dir)), q, backup.Options{})
	return err
}

func (s *site) confirm(c held.Choice) {
	s.t.Helper()
	must(s.t, held.Confirm(s.t.Context(), s.session, c))
}

func (s *site) wantHeld(want string) {
	s.t.Helper()
	items, err := held.List(s.t.Context(), s.session)
	must(s.t, err)
	var names []string
	for _, it := range items {
		names = append(names, it.String())
	}
	if got := strings.Join(names, " "); got != want {
		s.t.Errorf("the held items are %q, want %q", got, want)
	}
}

// readHook calls a function before each read from a repository.
type readHook struct {
	repo.Store
	before func() error
}

func (h readHook) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	if err := h.before(); err != nil {
		return nil, err
	}
	return h.Store.Get(ctx, name, offset, length)
}

// damage changes every occurrence of a text in a repository.
func damage(t *testing.T, dir, text string) {
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, bytes.ReplaceAll(content, []byte(text), bytes.Repeat([]byte("x"), len(text))), 0o600)
	}))
}
