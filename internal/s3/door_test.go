package s3

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/sigv4"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// Values that the S3 API defines.
const (
	minPart              = 5 << 20
	transitionSizeHeader = "X-Amz-Transition-Default-Minimum-Object-Size"
)

// cluster serves all tests of this package.
var cluster *testcluster.Cluster

func TestMain(m *testing.M) {
	code := 1
	dir, err := os.MkdirTemp("", "s3")
	if err == nil {
		cluster, err = testcluster.New(testcluster.Config{Dir: dir, Tables: testcluster.Nodes(3), Groups: 3})
	}
	if err == nil {
		code = m.Run()
		err = cluster.Close()
	}
	if err != nil {
		_, _ = io.WriteString(os.Stderr, err.Error()+"\n")
		code = 1
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// door is a server with a client of it.
type door struct {
	t    testing.TB
	url  string
	pair account.Pair
	s    *Server
}

func newDoor(t *testing.T) *door {
	t.Helper()
	return newDoorWith(t, func(*Config) {})
}

func newDoorWith(t testing.TB, change func(*Config)) *door {
	t.Helper()
	n := cluster.Nodes[0]
	own := client.Hosted(n.Peer())
	session := own.Session(client.SessionOptions{})
	cfg := Config{
		Listen: "127.0.0.1:0", Domain: "s3.test", Session: session, Ready: func() bool { return true },
		Clients: account.NewDirectory(nil, account.Users{Session: session}), Denied: n.Denied, Log: testcluster.Logger(),
	}
	change(&cfg)
	s, err := Serve(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	d := &door{t: t, url: "http://" + s.Addr().String(), s: s}
	return d.as("tester", rights.Data())
}

// as is the same server for another client.
func (d *door) as(name string, r rights.Rights) *door {
	pair, err := account.NewPair(account.Open, name, r)
	if err != nil {
		d.t.Fatal(err)
	}
	return &door{d.t, d.url, pair, d.s}
}

// answer is what a request got.
type answer struct {
	status int
	header http.Header
	body   string
}

// request makes a request that is not signed yet. Headers are "Name: value".
func (d *door) request(method, target, body string, headers ...string) *http.Request {
	d.t.Helper()
	r, err := http.NewRequestWithContext(d.t.Context(), method, d.url+target, strings.NewReader(body))
	if err != nil {
		d.t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	return r
}

// do signs a request with the hash of its body, and sends it.
func (d *door) do(method, target, body string, headers ...string) answer {
	d.t.Helper()
	sum := sha256.Sum256([]byte(body))
	r := d.request(method, target, body, headers...)
	sigv4.Sign(r, d.pair.AccessKey, d.pair.SecretKey, hex.EncodeToString(sum[:]), time.Now())
	return d.send(r)
}

func (d *door) send(r *http.Request) answer {
	d.t.Helper()
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		d.t.Fatal(err)
	}
	defer res.Body.Close()
	var b bytes.Buffer
	if _, err := b.ReadFrom(res.Body); err != nil {
		d.t.Fatal(err)
	}
	return answer{res.StatusCode, res.Header, b.String()}
}

// want fails the test unless an answer has a status and, in its body, a text.
func (d *door) want(a answer, status int, text string) answer {
	d.t.Helper()
	if a.status != status || !strings.Contains(a.body, text) {
		d.t.Fatalf("%d %v %.500q, want %d with %q", a.status, a.header, a.body, status, text)
	}
	return a
}

// bucket makes a bucket.
func (d *door) bucket(name string) { d.want(d.do("PUT", "/"+name, ""), 200, "") }
