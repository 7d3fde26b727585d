// Package s3fault is an HTTP proxy that injects faults between an S3 client and a real store, such as MinIO or a
// Foci gateway. The proxy passes on the Host header and the URL unchanged, so signatures stay valid.
//
// Each request runs on a goroutine of package http. Proxy.mu is never held while a rule runs.
package s3fault

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
)

// Proxy forwards path-style S3 requests to one store.
type Proxy struct {
	URL  string // URL is the address for a destination, as http://127.0.0.1:PORT.
	Addr string // Addr is the same address as host:port.

	server   *httptest.Server
	forward  *httputil.ReverseProxy
	sent     atomic.Int64
	received atomic.Int64

	mu     sync.Mutex
	rules  []*Rule
	counts map[Op]int
}

// Start starts a proxy for the store at target, which is host:port or an http URL. The proxy uses
// [bubble.Net], and ends with the test.
func Start(t testing.TB, target string) *Proxy {
	upstream := &http.Transport{DialContext: bubble.Net(t).Dial, DisableCompression: true, MaxIdleConnsPerHost: 64}
	p := &Proxy{counts: map[Op]int{}}
	p.forward = &httputil.ReverseProxy{
		Transport: upstream, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.RawQuery = "http", strings.TrimPrefix(target, "http://"), r.In.URL.RawQuery
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		ModifyResponse: func(res *http.Response) error {
			res.Body = counted{res.Body, &p.received}
			return nil
		},
	}
	p.server = bubble.Server(t, http.HandlerFunc(p.serve))
	p.URL, p.Addr = p.server.URL, p.server.Listener.Addr().String()
	t.Cleanup(func() {
		p.Clear()
		p.server.CloseClientConnections()
		p.server.Close()
		upstream.CloseIdleConnections()
	})
	return p
}

// Op is the type of an S3 request.
type Op string

// The types of request.
const (
	Get          Op = "get"
	Head         Op = "head"
	Put          Op = "put" // Put includes copies.
	Delete       Op = "delete"
	List         Op = "list"
	ListVersions Op = "list versions"
	StartUpload  Op = "start upload"
	PutPart      Op = "put part"
	Complete     Op = "complete upload"
	Abort        Op = "abort upload"
	Other        Op = "other" // Other covers buckets, their settings, and the tags and locks of objects.
)

// Request is a request that has reached the proxy.
type Request struct {
	*http.Request
	Op          Op
	Bucket, Key string

	proxy   *Proxy
	removed <-chan struct{} // removed is closed when the current rule is removed.
}

// Forward passes the request to the store, and writes the store's response to w.
func (r *Request) Forward(w http.ResponseWriter) { r.proxy.forward.ServeHTTP(w, r.Request) }

// Fetch passes the request to the store, and returns the response without sending it to the client.
func (r *Request) Fetch() *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r.Forward(w)
	return w
}

// drain reads the request's body into memory. The server notices a closed connection only after that.
func (r *Request) drain() {
	body, _ := io.ReadAll(r.Body) // The store rejects a short body.
	r.Body = io.NopCloser(bytes.NewReader(body))
}

func opOf(r *http.Request, bucket, key string) Op {
	q := r.URL.Query()
	switch {
	case key == "" && r.Method == http.MethodGet && q.Has("versions"):
		return ListVersions
	case key == "" && bucket != "" && r.Method == http.MethodGet && (len(q) == 0 || q.Has("list-type") || q.Has("prefix") && !q.Has("uploads")):
		return List
	case key == "" || slices.ContainsFunc([]string{"tagging", "retention", "legal-hold", "acl", "attributes"}, q.Has):
		return Other
	case q.Has("uploads"):
		return StartUpload
	}
	ops := map[string]Op{http.MethodGet: Get, http.MethodHead: Head, http.MethodPut: Put, http.MethodDelete: Delete}
	if q.Has("uploadId") {
		ops = map[string]Op{http.MethodPut: PutPart, http.MethodPost: Complete, http.MethodDelete: Abort}
	}
	if op, ok := ops[r.Method]; ok {
		return op
	}
	return Other
}

func (p *Proxy) serve(w http.ResponseWriter, in *http.Request) {
	r := &Request{Request: in.WithContext(in.Context()), proxy: p}
	r.Bucket, r.Key, _ = strings.Cut(strings.TrimPrefix(in.URL.Path, "/"), "/")
	r.Op, r.Body = opOf(in, r.Bucket, r.Key), counted{in.Body, &p.sent}
	p.mu.Lock()
	p.counts[r.Op]++
	rules := slices.Clone(p.rules)
	p.mu.Unlock()
	for _, rule := range rules {
		if r.removed = rule.removed; rule.take(r) && rule.fault(w, r) {
			return
		}
	}
	r.Forward(w)
}

// Count returns the number of requests of the given types that have arrived, or of all types if none is given.
func (p *Proxy) Count(ops ...Op) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for op, count := range p.counts {
		if len(ops) == 0 || slices.Contains(ops, op) {
			n += count
		}
	}
	return n
}

// Bytes returns the total size of the request bodies, and of the store's response bodies.
func (p *Proxy) Bytes() (sent, received int64) { return p.sent.Load(), p.received.Load() }

// counted adds the bytes that are read to a total.
type counted struct {
	io.ReadCloser
	total *atomic.Int64
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.total.Add(int64(n))
	return n, err
}
