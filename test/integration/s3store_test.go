package integration

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/s3"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/test/process"
)

// storeRig is a bucket in a real store, behind its own proxy.
type storeRig struct {
	*s3store.Store
	t      *testing.T
	proxy  *s3fault.Proxy
	secret destination.Secret
	bucket string
}

// scenarios run against every real store.
var scenarios = map[string]func(*storeRig){
	"odd keys": oddKeys, "versions": versionsAcrossPages, "broken listings": brokenListings,
	"retried faults": retriedFaults, "classes": classes, "downloads": downloads,
	"multipart": multipart, "conditions": conditions, "bad sources": badSources,
}

var numBuckets atomic.Int32

// newStoreRig creates a bucket in the store at addr.
func newStoreRig(t *testing.T, addr string, secret destination.Secret) *storeRig {
	r := &storeRig{t: t, proxy: s3fault.Start(t, addr), secret: secret, bucket: fmt.Sprint("bucket-", numBuckets.Add(1))}
	r.Store = r.with(s3store.Options{})
	check(t, r.Client.MakeBucket(t.Context(), r.bucket, minio.MakeBucketOptions{}))
	return r
}

func TestMinIO(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	m := process.StartMinIO(t)
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(newStoreRig(t, m.Addr, destination.Secret{AccessKey: m.AccessKey, SecretKey: m.SecretKey}))
		})
	}
}

func TestFociGateway(t *testing.T) {
	t.Parallel()
	for name, scenario := range scenarios {
		bubble.Run(t, name, func(t *testing.T) { scenario(newGatewayRig(t)) })
	}
}

func newGatewayRig(t *testing.T) *storeRig {
	c := testcluster.Start(t, nodes(1))
	users := account.Users{Session: client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{})}
	secret := destination.Secret{AccessKey: "tester", SecretKey: "the-secret-key"}
	check(t, users.Add(t.Context(), secret.AccessKey, rights.Full(), secret.SecretKey))
	gateway, err := s3.Serve(s3.Config{
		Network: c.Network, Listen: "127.0.0.1:0", Session: users.Session, Ready: func() bool { return true }, Log: slog.New(slog.DiscardHandler),
		Clients: account.NewDirectory(nil, users), Denied: func(rights.Principal) error { return nil },
	})
	check(t, err)
	t.Cleanup(func() { check(t, gateway.Close()) })
	return newStoreRig(t, gateway.Addr().String(), secret)
}

// openStore returns the Store for an address on loopback.
func openStore(t *testing.T, d destination.Destination, secret destination.Secret, o s3store.Options) *s3store.Store {
	d.Name, d.Kind = "there", destination.S3
	s, err := s3store.New(&destination.Opened{Destination: d, Secret: secret, Network: bubble.Net(t)}, o)
	check(t, err)
	t.Cleanup(s.Close)
	return s
}

func (r *storeRig) with(o s3store.Options) *s3store.Store {
	return openStore(r.t, destination.Destination{Address: r.proxy.URL}, r.secret, o)
}

func (r *storeRig) tryPut(key string, content []byte, o s3store.PutOptions) (minio.UploadInfo, error) {
	return r.Put(r.t.Context(), r.bucket, key, bytes.NewReader(content), int64(len(content)), o)
}

func (r *storeRig) put(key string, content []byte) minio.UploadInfo {
	r.t.Helper()
	info, err := r.tryPut(key, content, s3store.PutOptions{})
	check(r.t, err)
	return info
}

func (r *storeRig) get(key string) ([]byte, error) {
	body, _, err := r.Get(r.t.Context(), r.bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func (r *storeRig) wantContent(key string, want []byte) {
	r.t.Helper()
	if got, err := r.get(key); err != nil || !bytes.Equal(got, want) {
		r.t.Errorf("%q has %d bytes that differ from the %d bytes that were put: %v", key, len(got), len(want), err)
	}
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

func wantClass(t *testing.T, class s3store.Class, text string, err error) {
	t.Helper()
	if got := s3store.Classify(err); got != class || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("got class %d and %v, want class %d and %q", got, err, class, text)
	}
}
