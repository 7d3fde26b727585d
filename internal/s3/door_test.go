package s3

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// Values that the S3 API defines.
const (
	minPart              = 5 << 20
	transitionSizeHeader = "X-Amz-Transition-Default-Minimum-Object-Size"
)

// usualNodes is the size of a cluster whose tests do not depend on replication.
var usualNodes = testmain.Size(1, 3)

func TestMain(m *testing.M) {
	if err := flag.Set("rapid.checks", testmain.Size("10", "100")); err != nil {
		panic(err)
	}
	m.Run()
}

// door is a server with a client of it.
type door struct {
	t       testing.TB
	url     string
	pair    account.Pair
	s       *Server
	cluster *testcluster.Cluster
	http    *http.Client
}

// newDoor starts a cluster of usualNodes nodes, and an S3 gateway for that cluster.
func newDoor(t *testing.T, changes ...func(*Config)) *door {
	t.Helper()
	return newDoorOn(t, startCluster(t, usualNodes), changes...)
}

func startCluster(t *testing.T, nodes int) *testcluster.Cluster {
	t.Helper()
	return testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(nodes)})
}

// another returns a second server of the same cluster, with empty caches.
func (d *door) another(changes ...func(*Config)) *door {
	d.t.Helper()
	return newDoorOn(d.t, d.cluster, changes...)
}

// users returns the users of the cluster, as its last node sees them.
func (d *door) users() account.Users { return usersOf(d.cluster) }

func usersOf(c *testcluster.Cluster) account.Users {
	last := client.Hosted(c.Nodes[len(c.Nodes)-1].Peer())
	return account.Users{Session: last.Session(client.SessionOptions{})}
}

// connect opens a connection to the server, until the test ends.
func (d *door) connect() net.Conn {
	d.t.Helper()
	conn, err := d.cluster.Network.Dial(d.t.Context(), "tcp", d.s.Addr().String())
	d.check(err)
	d.t.Cleanup(func() { _ = conn.Close() }) // The test may have closed the connection.
	return conn
}

func newDoorOn(t testing.TB, c *testcluster.Cluster, changes ...func(*Config)) *door {
	t.Helper()
	n := c.Nodes[0]
	own := client.Hosted(n.Peer())
	session := own.Session(client.SessionOptions{})
	cfg := Config{
		Network: c.Network, Listen: "127.0.0.1:0", Domain: "s3.test", Session: session, Ready: func() bool { return true },
		Clients: account.NewDirectory(nil, account.Users{Session: session}), Denied: n.Denied, Log: testcluster.Logger(),
	}
	for _, change := range changes {
		change(&cfg)
	}
	s, err := Serve(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	d := &door{t: t, url: "http://" + s.Addr().String(), s: s, cluster: c, http: bubble.Client(t)}
	return d.as("tester", rights.Full())
}

// writer is the same server for a user of the same name who lacks the admin right.
func (d *door) writer() *door { return d.as("tester", rights.Data()) }

// as is the same server for another client.
func (d *door) as(name string, r rights.Rights) *door {
	pair, err := account.NewPair(account.Open, name, r)
	if err != nil {
		d.t.Fatal(err)
	}
	return d.with(pair).door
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

// store puts an object without signing its content, which saves hashing a large body twice.
func (d *door) store(target, content string) {
	d.t.Helper()
	r := d.request("PUT", target, content, "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD")
	signed(d, r)
	d.want(d.send(r), 200, "")
}

func (d *door) send(r *http.Request) answer {
	d.t.Helper()
	res, err := d.http.Do(r)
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
