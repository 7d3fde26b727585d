package integration

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

// One fault of each kind is invisible to the caller.
func retriedFaults(r *storeRig) {
	for name, fault := range map[string]s3fault.Fault{
		"throttle": s3fault.Throttle, "error in a 200": s3fault.ErrorIn200, "drop": s3fault.Drop, "lost response": s3fault.LoseResponse,
	} {
		for _, op := range []s3fault.Op{s3fault.Put, s3fault.Get, s3fault.List, s3fault.Delete} {
			r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{op}, Times: 1}, fault)
		}
		content := random(100_000)
		r.put(name, content)
		r.wantContent(name, content)
		r.wantKeys(s3store.ListOptions{}, name)
		check(r.t, r.Remove(r.t.Context(), r.bucket, name, minio.RemoveObjectOptions{}))
	}
	r.wantKeys(s3store.ListOptions{})
}

func classes(r *storeRig) {
	t, put := r.t, func(key string) error { return failed(r.tryPut(key, []byte("x"), s3store.PutOptions{})) }
	r.Store = r.with(s3store.Options{Attempts: 1})
	wantClass(t, s3store.NotFound, "dest://there/"+r.bucket+"/missing", failed(r.get("missing")))
	wantClass(t, s3store.Refused, "cannot be sent", put("\xff"))
	wantClass(t, s3store.Refused, "cannot be sent", put(" "))
	wantClass(t, s3store.Refused, "cannot be sent", failed(r.tryPut("key", nil, s3store.PutOptions{PutObjectOptions: minio.PutObjectOptions{ContentType: "a\nb"}})))
	wantClass(t, s3store.Down, "cannot be sent", failed(listKeys(t.Context(), r.Store, "b", s3store.ListOptions{})))
	wantClass(t, s3store.Down, "create the bucket", failed(listKeys(t.Context(), r.Store, "no-such-bucket", s3store.ListOptions{})))
	for _, c := range []struct {
		fault s3fault.Fault
		class s3store.Class
		text  string
	}{
		{s3fault.Refuse, s3store.Refused, "AccessDenied"},
		{s3fault.ErrorIn200, s3store.Down, "InternalError"},
		{s3fault.Fail(http.StatusOK, "AccessDenied"), s3store.Refused, "AccessDenied"},
		{s3fault.Respond(http.StatusOK, ""), s3store.Down, "no ETag"},
		{s3fault.Respond(http.StatusBadGateway, "two\nlines\x1b[2J"), s3store.Down, "two lines [2J"},
		{s3fault.Fail(http.StatusNotImplemented, "NotImplemented"), s3store.Unsupported, "does not support"},
		{s3fault.Fail(http.StatusInsufficientStorage, "XMinioStorageFull"), s3store.Down, "free space"},
		{s3fault.Throttle, s3store.Down, "SlowDown"},
	} {
		rule := r.proxy.Inject(s3fault.Match{Key: "bad"}, c.fault)
		wantClass(t, c.class, c.text, put("bad"))
		check(t, put("good"))
		rule.Remove()
	}
	down := r.proxy.Down()
	wantClass(t, s3store.Down, "unavailable", put("good"))
	down.Remove()
	r.secret.SecretKey = "a-wrong-secret"
	r.Store = r.with(s3store.Options{})
	wantClass(t, s3store.Down, "valid key pair", put("good"))
}

func downloads(r *storeRig) {
	document := []byte("<Error><Code>InternalError</Code></Error>")
	_, err := r.tryPut("key", document, s3store.PutOptions{PutObjectOptions: minio.PutObjectOptions{ContentEncoding: "gzip"}})
	check(r.t, err)
	r.wantContent("key", document)

	cut := r.proxy.Inject(s3fault.On(s3fault.Get), s3fault.CutResponse)
	wantClass(r.t, s3store.Down, "unexpected EOF", failed(r.get("key")))
	cut.Remove()

	// On a busy machine any step can stall first, with the same error.
	r.Store = r.with(s3store.Options{Stall: 200 * time.Millisecond, Attempts: 1})
	r.proxy.Inject(s3fault.On(s3fault.Get), s3fault.StallResponse)
	wantClass(r.t, s3store.Down, "no progress", failed(r.get("key")))
	r.proxy.Inject(s3fault.On(s3fault.Put), s3fault.Hang)
	wantClass(r.t, s3store.Down, "no progress", failed(r.tryPut("key", document, s3store.PutOptions{})))
}

func TestRedirectIsNotFollowed(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") }))
	defer other.Close()
	server := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer server.Close()
	s := openStore(t, destination.Destination{Address: server.URL, Region: "here"}, destination.Secret{AccessKey: "a", SecretKey: "s"}, s3store.Options{Attempts: 1})
	wantClass(t, s3store.Down, "redirect", failed(s.Put(t.Context(), "bucket", "key", strings.NewReader("x"), 1, s3store.PutOptions{})))
	wantClass(t, s3store.Down, "redirect", failed(listKeys(t.Context(), s, "bucket", s3store.ListOptions{})))
	wantClass(t, s3store.Down, "redirect", failed(s.Fetch(t.Context(), http.MethodGet, "bucket", "key", nil, nil)))

	// Without a region, the first request asks the destination for the bucket's region.
	s = openStore(t, destination.Destination{Address: server.URL}, destination.Secret{AccessKey: "a", SecretKey: "s"}, s3store.Options{Attempts: 1})
	wantClass(t, s3store.Down, "redirect", failed(s.Fetch(t.Context(), http.MethodGet, "bucket", "key", nil, nil)))
}

// Presign builds a URL without sending a request.
func TestAmazonAddressIsKept(t *testing.T) {
	t.Parallel()
	const host = "s3.eu-west-1.amazonaws.com"
	s := openStore(t, destination.Destination{Address: "https://" + host, Region: "eu-west-1"}, destination.Secret{AccessKey: "a", SecretKey: "s"}, s3store.Options{})
	if u, err := s.Client.Presign(t.Context(), http.MethodGet, "bucket", "key", time.Minute, nil); err != nil || u.Host != "bucket."+host {
		t.Errorf("requests go to %v: %v", u, err)
	}
}

func TestEnvironmentSuppliesNoCredential(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "from-the-environment")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "from-the-environment")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a := r.Header.Get("Authorization"); a != "" {
			t.Errorf("the request is signed: %s", a)
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()
	s := openStore(t, destination.Destination{Address: server.URL, Region: "here"}, destination.Secret{}, s3store.Options{})
	check(t, s.Remove(t.Context(), "bucket", "key", minio.RemoveObjectOptions{}))
}

func TestPrivateAuthority(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	remove := func(ca []byte) error {
		s := openStore(t, destination.Destination{Address: server.URL, Region: "here", CA: string(ca)}, destination.Secret{}, s3store.Options{Attempts: 1})
		return s.Remove(t.Context(), "bucket", "key", minio.RemoveObjectOptions{})
	}
	wantClass(t, s3store.Down, "--ca FILE", remove(nil))
	check(t, remove(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
}

func TestBandwidthLimitCoversBothDirections(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var moved atomic.Int64
		content := random(30_000)
		server := bubble.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", `"e"`)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			n, _ := io.Copy(io.Discard, r.Body)
			if moved.Add(n); r.Method == http.MethodGet {
				http.ServeContent(w, r, "", time.Time{}, strings.NewReader(string(content)))
			}
		}))
		r := &storeRig{t: t, bucket: "bucket"}
		r.Store = openStore(t, destination.Destination{Address: server.URL, Region: "here"}, destination.Secret{}, s3store.Options{BytesPerSecond: 100_000})
		began := time.Now()
		r.put("key", content)
		r.wantContent("key", content)
		if took := time.Since(began); took < 450*time.Millisecond || took > 650*time.Millisecond || moved.Load() != int64(len(content)) {
			t.Errorf("60 kB took %v at 100 kB/s, and %d bytes arrived", took, moved.Load())
		}
	})
}
