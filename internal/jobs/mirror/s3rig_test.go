package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/s3"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// s3Patience bounds every wait for something that must happen.
const s3Patience = 5 * time.Minute

func s3Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tick lets time pass, because only timestamps order the writes of different clients.
func tick() { time.Sleep(time.Millisecond) }

// s3Site is a source cluster with an S3 gateway.
type s3Site struct {
	cluster *testcluster.Cluster
	client  *client.Client
	gateway s3Endpoint
}

// s3Names makes the names of buckets unique, because tests share a MinIO.
var s3Names atomic.Int64

// s3Endpoint is the address and the key pair of a store.
type s3Endpoint struct {
	url    string
	secret destination.Secret
	minIO  bool
}

func (e s3Endpoint) store(t *testing.T) *s3store.Store {
	d := destination.Destination{Name: "store", Kind: destination.S3, Address: e.url, Region: "us-east-1"}
	opened := &destination.Opened{Destination: d, Secret: e.secret, Network: bubble.Net(t)}
	s, err := s3store.New(opened, s3store.Options{Attempts: s3Attempts, Stall: s3Patience})
	s3Must(t, err)
	t.Cleanup(s.Close)
	return s
}

// newS3Site starts a site for a test that does not depend on replication.
func newS3Site(t *testing.T) *s3Site { return newS3SiteOf(t, testmain.Size(1, 3), nil) }

// newS3SiteOf starts a site. A site of one node uses the node's hosted client, which saves the CPU cost of network calls.
func newS3SiteOf(t *testing.T, nodes int, change func(int, *node.Config)) *s3Site {
	cluster := startS3Cluster(t, nodes, change)
	if nodes > 1 {
		return serveS3Site(t, cluster)
	}
	return serveS3SiteWith(t, cluster, client.Hosted(cluster.Nodes[0].Peer()))
}

func startS3Cluster(t *testing.T, nodes int, change func(int, *node.Config)) *testcluster.Cluster {
	return testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(nodes), Change: change})
}

// serveS3Site starts a client and a gateway for a running cluster.
func serveS3Site(t *testing.T, cluster *testcluster.Cluster) *s3Site {
	c, err := client.Dial(t.Context(), client.Config{Remotes: cluster.Addrs, Network: cluster.Network, Logger: testcluster.Logger(), Timeout: s3Patience})
	s3Must(t, err)
	t.Cleanup(func() { s3Must(t, c.Close()) })
	return serveS3SiteWith(t, cluster, c)
}

func serveS3SiteWith(t *testing.T, cluster *testcluster.Cluster, c *client.Client) *s3Site {
	session := c.Session(client.SessionOptions{})
	gateway, err := s3.Serve(s3.Config{
		Network: cluster.Network, Listen: "127.0.0.1:0", Session: session, Ready: func() bool { return true }, Log: testcluster.Logger(),
		Clients: account.NewDirectory(nil, account.Users{Session: session}), Denied: cluster.Nodes[0].Denied,
	})
	s3Must(t, err)
	t.Cleanup(func() { s3Must(t, gateway.Close()) })
	pair, err := account.NewPair(account.Open, "tester", rights.Full()) // A mirror lifts legal holds.
	s3Must(t, err)
	return &s3Site{cluster: cluster, client: c, gateway: s3Endpoint{"http://" + gateway.Addr().String(), destination.Secret{AccessKey: pair.AccessKey, SecretKey: pair.SecretKey}, false}}
}

// siteTests maps the names of subtests to their functions.
type siteTests map[string]func(*testing.T, *s3Site)

// run runs each subtest in its own bubble, on a site from start.
func (tests siteTests) run(t *testing.T, start func(*testing.T) *s3Site) {
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { test(t, start(t)) })
		})
	}
}

// newSiteWithJobs starts a site of one node that runs its mirrors.
func newSiteWithJobs(t *testing.T) *s3Site {
	site := newS3SiteOf(t, 1, nil)
	site.runJobs(t)
	return site
}

// s3Bucket is a bucket on either side, as an S3 client sees it.
type s3Bucket struct {
	*s3store.Store
	t    *testing.T
	ctx  context.Context
	name string
}

// The settings of source buckets.
var (
	s3Plain     = client.BucketSettings{}
	s3Versioned = client.BucketSettings{Versioning: client.VersioningEnabled}
	s3Locked    = client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}}
)

// s3Rig is a source bucket, and a destination bucket behind a fault proxy.
type s3Rig struct {
	*s3Site
	t        *testing.T
	from, to s3Bucket
	proxy    *s3fault.Proxy
	proxied  s3Endpoint
	src      *Source
	target   *s3Target
}

// rig creates the source bucket. The destination bucket does not exist yet.
func (s *s3Site) rig(t *testing.T, to s3Endpoint, settings client.BucketSettings) *s3Rig {
	n := s3Names.Add(1)
	r := &s3Rig{s3Site: s, t: t, proxy: s3fault.Start(t, to.url)}
	r.from = s3Bucket{s.gateway.store(t), t, t.Context(), fmt.Sprint("source-", n)}
	r.to = s3Bucket{to.store(t), t, t.Context(), fmt.Sprint("copy-", n)}
	r.src, r.proxied = NewSource(s.client, r.from.name), s3Endpoint{r.proxy.URL, to.secret, to.minIO}
	r.from.create(false)
	if settings != s3Plain {
		s3Must(t, s.client.SetBucket(t.Context(), r.from.name, settings))
	}
	return r
}

// prepare prepares a target that the test drives without a runner.
func (r *s3Rig) prepare(spec Spec) (err error) {
	spec.ID, spec.Bucket, spec.Created = fmt.Sprintf("%016x", s3Names.Add(1)), r.to.name, time.Now()
	if r.target, err = newS3Target(r.src, r.proxied.store(r.t), spec); err == nil {
		_, err = r.target.Prepare(r.t.Context())
	}
	return err
}

func (r *s3Rig) with(spec Spec) *s3Rig {
	r.t.Helper()
	s3Must(r.t, r.prepare(spec))
	return r
}

func (r *s3Rig) try(w Work) error { return r.target.Sync(r.t.Context(), w) }

// sync syncs a key twice, and checks that the second time changes nothing.
func (r *s3Rig) sync(w Work) {
	r.t.Helper()
	s3Must(r.t, r.try(w))
	puts, versions := r.proxy.Count(s3fault.Put, s3fault.Complete), len(r.to.versions(w.Key))
	if s3Must(r.t, r.try(w)); r.proxy.Count(s3fault.Put, s3fault.Complete) != puts || len(r.to.versions(w.Key)) != versions {
		r.t.Fatalf("repeating %+v changed the destination to [%s]", w, r.to.history(w.Key))
	}
}

func (r *s3Rig) writes() int { return r.proxy.Count(s3fault.Put, s3fault.Delete, s3fault.Complete) }

// edit changes a key of the source, and returns the work that the feed would report. The word "x" puts x, "+x"
// appends x, "-" deletes the key, and "!N" permanently deletes the version at index N, counted from the oldest.
func (r *s3Rig) edit(key, script string) Work {
	r.t.Helper()
	w, ctx, s, name := Work{Key: key}, r.t.Context(), r.src.Session, r.src.Name(key)
	for word := range strings.FieldsSeq(script) {
		var err error
		list := &w.Added
		switch word[0] {
		case '-':
			_, err = s.Remove(ctx, name)
		case '+':
			list = &w.Updated
			_, err = s.Append(ctx, name, strings.NewReader(word[1:]), int64(len(word)-1))
		case '!':
			id := client.VersionID(r.from.versions(key)[word[1]-'0'].VersionID)
			v, err := s.DeleteVersion(ctx, name, id)
			s3Must(r.t, err)
			w.Deleted = append(w.Deleted, v.Cursor)
			continue
		default:
			r.from.put(key, word)
		}
		if s3Must(r.t, err); r.src.Settings().Versioning != client.VersioningOff {
			*list = append(*list, r.currentID(key))
		}
	}
	return w
}

func (r *s3Rig) currentID(key string) foci.Version {
	r.t.Helper()
	v, err := r.src.Session.StatVersion(r.t.Context(), r.src.Name(key), "")
	s3Must(r.t, err)
	return v.Cursor
}

// wantFindings verifies the whole bucket, with its content. Each finding has the form "kind key".
func (r *s3Rig) wantFindings(want ...string) {
	r.t.Helper()
	var got, details []string
	_, err := verify(r.t.Context(), r.src, r.target, true, func(d Difference) {
		got, details = append(got, string(d.Kind)+" "+d.Key), append(details, fmt.Sprint(d))
	})
	s3Must(r.t, err)
	if slices.Sort(got); !slices.Equal(got, want) {
		r.t.Errorf("verify found %q, want %q", details, want)
	}
}

func (b s3Bucket) create(versioned bool) {
	b.t.Helper()
	s3Must(b.t, b.Client.MakeBucket(b.ctx, b.name, minio.MakeBucketOptions{}))
	if versioned {
		s3Must(b.t, b.Client.EnableVersioning(b.ctx, b.name))
	}
}

func (b s3Bucket) put(key, content string) {
	b.t.Helper()
	b.putWith(key, []byte(content), minio.PutObjectOptions{})
}

func (b s3Bucket) putWith(key string, content []byte, o minio.PutObjectOptions) minio.UploadInfo {
	b.t.Helper()
	defer tick()
	info, err := b.Put(b.ctx, b.name, key, bytes.NewReader(content), int64(len(content)), s3store.PutOptions{PutObjectOptions: o})
	s3Must(b.t, err)
	return info
}

func (b s3Bucket) remove(key string) {
	b.t.Helper()
	defer tick()
	s3Must(b.t, b.Remove(b.ctx, b.name, key, minio.RemoveObjectOptions{}))
}

func (b s3Bucket) stat(key string) minio.ObjectInfo {
	b.t.Helper()
	info, err := b.Stat(b.ctx, b.name, key, minio.StatObjectOptions{})
	s3Must(b.t, err)
	return info
}

// versions lists the versions of a key, oldest first.
func (b s3Bucket) versions(key string) (all []minio.ObjectInfo) {
	b.t.Helper()
	for v, err := range b.List(b.ctx, b.name, s3store.ListOptions{Prefix: key, Versions: true}) {
		if s3Must(b.t, err); v.Key == key {
			all = append(all, v)
		}
	}
	slices.Reverse(all)
	return all
}

// history returns the contents of a key's versions, oldest first, with "-" for a delete marker.
func (b s3Bucket) history(key string) string {
	b.t.Helper()
	var words []string
	for _, v := range b.versions(key) {
		content := []byte("-")
		if !v.IsDeleteMarker {
			body, _, err := b.Get(b.ctx, b.name, key, minio.GetObjectOptions{VersionID: v.VersionID})
			s3Must(b.t, err)
			content, err = io.ReadAll(body)
			s3Must(b.t, errors.Join(err, body.Close()))
		}
		words = append(words, string(content))
	}
	return strings.Join(words, " ")
}

func (b s3Bucket) want(key, history string) {
	b.t.Helper()
	if got := b.history(key); got != history {
		b.t.Errorf("%s/%s has the versions [%s], want [%s]", b.name, key, got, history)
	}
}
