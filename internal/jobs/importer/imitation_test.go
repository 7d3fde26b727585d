package importer

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/transport/network"
)

const (
	ownAccount = "123456789012"

	awsHost     = "s3.eu-west-1.amazonaws.com"
	stsHost     = "sts.eu-west-1.amazonaws.com"
	controlHost = ownAccount + ".s3-control.eu-west-1.amazonaws.com"
	otherHost   = "store.example"
)

// imitation is a store with the empty bucket "old", and a cluster that imports it. The store's client has no access to the
// operating system's network: a connection to any host leads to the imitation, in memory.
type imitation struct {
	t       *testing.T
	session *client.Session
	store   *s3store.Store
	options Options

	mu sync.Mutex
	// responses has the responses by the name of a subresource, a call of MinIO or a host. A response is a body, which may
	// start with a status.
	responses    map[string]string
	server       string // server is the value of the header Server.
	ignoresOwner bool   // ignoresOwner reports whether the store ignores the expected owner of a bucket.
}

// imitate runs a test whose destination has the given host.
func imitate(t *testing.T, host string, test func(*imitation)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		m := &imitation{t: t, session: client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{}), responses: map[string]string{
			stsHost:     "<GetCallerIdentityResponse><GetCallerIdentityResult><Account>" + ownAccount + "</Account></GetCallerIdentityResult></GetCallerIdentityResponse>",
			controlHost: "404 <ErrorResponse><Error><Code>NoSuchPublicAccessBlockConfiguration</Code></Error></ErrorResponse>",
		}}
		public, private, err := ed25519.GenerateKey(rand.Reader)
		must(t, err)
		template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{host, stsHost, controlHost}, NotAfter: time.Now().Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		must(t, err)
		listener := bubble.Listen(t)
		server := &http.Server{Handler: m, TLSConfig: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}}
		go func() { _ = server.ServeTLS(listener, "", "") }() // Close ends the call.
		defer server.Close()

		inMemory := bubble.Net(t)
		m.store, err = s3store.New(&destination.Opened{
			Destination: destination.Destination{
				Name: "old", Kind: destination.S3, Address: "https://" + host, Region: "eu-west-1", Addressing: destination.PathStyle,
				CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
			},
			Secret: destination.Secret{AccessKey: "rootuser", SecretKey: "rootpassword"},
			Network: network.DialFunc(func(ctx context.Context, kind, addr string) (net.Conn, error) {
				if host != awsHost && addr != host+":443" {
					t.Errorf("the import from %s has connected to %s", host, addr)
				}
				return inMemory.Dial(ctx, kind, listener.Addr().String())
			}),
		}, s3store.Options{Attempts: 1})
		must(t, err)
		defer m.store.Close()
		test(m)
	})
}

func (m *imitation) set(name, response string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.responses[name] = response
}

const refusal = "403 <Error><Code>AccessDenied</Code></Error>"

func (m *imitation) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w.Header().Set("Server", m.server)
	w.Header().Set("X-Amz-Request-Id", "1")
	response, status := m.respond(r), http.StatusOK
	if _, err := fmt.Sscanf(response, "%d ", &status); err == nil {
		response = response[len("403 "):]
	}
	w.WriteHeader(status)
	_, _ = io.WriteString(w, response) // The client reports an incomplete response.
}

func (m *imitation) respond(r *http.Request) string {
	query, owner := r.URL.Query(), r.Header.Get("X-Amz-Expected-Bucket-Owner")
	call, isAdmin := strings.CutPrefix(r.URL.Path, "/minio/admin/v3/")
	switch {
	case r.Host == stsHost && !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/sts/"),
		r.Host == controlHost && r.Header.Get("X-Amz-Account-Id") != ownAccount,
		owner != "" && owner != ownAccount && !m.ignoresOwner:
		return refusal
	case r.Host == stsHost, r.Host == controlHost:
		return m.responses[r.Host]
	case isAdmin:
		return cmp.Or(m.responses[call+query.Get("accessKey")], refusal)
	case r.URL.Path == "/":
		return "<ListAllMyBucketsResult><Buckets><Bucket><Name>old</Name></Bucket></Buckets></ListAllMyBucketsResult>"
	case query.Has("list-type"):
		return "<ListBucketResult><Name>old</Name><IsTruncated>false</IsTruncated></ListBucketResult>"
	}
	return cmp.Or(m.responses[strings.TrimSuffix(r.URL.RawQuery, "=")], "404 <Error><Code>NoSuchConfiguration</Code></Error>")
}

// run imports the store. It checks the number of failures, and that the output contains the given texts.
func (m *imitation) run(failures int64, wanted ...string) {
	m.t.Helper()
	var lines []string
	o := m.options
	o.Parallel, o.Progress = 1, new(Progress)
	o.Report = func(f Finding) {
		lines = append(lines, fmt.Sprintf("%s %s%s: %s", f.Kind, f.Bucket, f.Identity, f.Message))
	}
	must(m.t, Run(m.t.Context(), m.store, m.session, &o))
	output := strings.Join(lines, "\n")
	if o.Progress.Summary().Failed != failures || slices.ContainsFunc(wanted, func(text string) bool { return !strings.Contains(output, text) }) {
		m.t.Errorf("want %d failures and %q in the output:\n%s", failures, wanted, output)
	}
}
