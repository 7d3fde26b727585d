package clustercmd_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

// defaultsServer is one machine with several disks.
type defaultsServer struct {
	*testserver.Cluster
	t       *testing.T
	cl      *client.Client
	s3      *minio.Client
	session *client.Session
	stored  map[foci.Name][]byte // stored holds the content of each object, or nil after its removal.
}

func startDefaultsServer(t *testing.T, disks int, redundancy string) *defaultsServer {
	c := testserver.Start(t, testserver.Config{Disks: testserver.Machines(1, disks), Redundancy: redundancy})
	c.Settle()
	clitest.Setenv(t, "FOCI_REMOTE", c.Addrs[0])
	clitest.Setenv(t, "FOCI_CREDENTIAL", c.Credential())
	cl := c.Client()
	return &defaultsServer{c, t, cl, c.S3(0), cl.Session(client.SessionOptions{}), map[foci.Name][]byte{}}
}

func (s *defaultsServer) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// layout returns the newest layout.
func (s *defaultsServer) layout() *layout.Snapshot {
	status, err := topology.Layout(s.t.Context(), s.cl)
	s.check(err)
	p := peer.Of(s.cl)
	s.check(p.AwaitLayout(s.t.Context(), status.Epoch, p.Now()+time.Minute))
	return p.Layout()
}

// put stores an object that a code splits into shards.
func (s *defaultsServer) put(bucket, key string) {
	s.t.Helper()
	content := make([]byte, 260<<10)
	_, _ = rand.NewChaCha8([32]byte{byte(len(s.stored))}).Read(content) // Read never fails.
	n := foci.Name{Bucket: bucket, Key: key}
	_, err := s.session.Put(s.t.Context(), n, bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	s.check(err)
	s.stored[n] = content
}

func (s *defaultsServer) remove(bucket, key string) {
	s.t.Helper()
	n := foci.Name{Bucket: bucket, Key: key}
	_, err := s.session.Remove(s.t.Context(), n)
	s.check(err)
	s.stored[n] = nil
}

// checkObjects reads every object, and expects each removed object to be missing.
func (s *defaultsServer) checkObjects() {
	s.t.Helper()
	for n, want := range s.stored {
		var got []byte
		r, err := s.session.Get(s.t.Context(), n, client.GetOptions{})
		if err == nil {
			got, err = io.ReadAll(r)
			_ = r.Close()
		}
		if !bytes.Equal(got, want) || err != nil && (want != nil || foci.KindOf(err) != foci.NotFound) {
			s.t.Errorf("%v has %d bytes (%v), want %d", n, len(got), err, len(want))
		}
	}
}

// wantSpace checks the code of some buckets, and the bytes on disk for each byte of their content.
func (s *defaultsServer) wantSpace(code string, perByte float64, buckets ...string) {
	s.t.Helper()
	for _, bucket := range buckets {
		clitest.Until(s.t, "the redundancy of "+bucket, func() error {
			r, err := bucketlayout.RedundancyOf(s.t.Context(), s.session, bucket)
			if err == nil && (r.Code != code || r.DiskPerByte < perByte-0.05 || r.DiskPerByte > perByte+0.05) {
				err = fmt.Errorf("got %+v, want code %q and %v bytes per byte", r, code, perByte)
			}
			return err
		})
	}
}

func (s *defaultsServer) wantBuckets(want string) {
	s.t.Helper()
	all, err := s.s3.ListBuckets(s.t.Context())
	s.check(err)
	var names []string
	for _, b := range all {
		names = append(names, b.Name)
	}
	if got := strings.Join(names, " "); got != want {
		s.t.Errorf("the buckets are %q, want %q", got, want)
	}
}

func TestOrdinaryBucketsChangeNoLayout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := startDefaultsServer(t, 4, "2+2"), t.Context()
		clitest.MustRun(t, "layout", "compression", "on")
		before := s.layout().Epoch
		for _, name := range []string{"kept", "removed"} {
			s.check(s.s3.MakeBucket(ctx, name, minio.MakeBucketOptions{}))
			s.put(name, "key")
		}
		s.remove("removed", "key")
		s.check(s.s3.RemoveBucket(ctx, "removed"))
		s.put("implicit", "key")
		s.wantBuckets("implicit kept")
		s.wantSpace("2+2", 2, "implicit", "kept")
		if l := s.layout(); l.Epoch != before || s.cl.Bucket("implicit").Compression != client.CompressionOn {
			t.Errorf("%d layout changes, and a first write has created %+v", l.Epoch-before, s.cl.Bucket("implicit"))
		}
		s.check(s.s3.MakeBucket(ctx, "versioned", minio.MakeBucketOptions{}))
		s.check(s.s3.EnableVersioning(ctx, "versioned"))
		s.check(s.s3.RemoveBucket(ctx, "versioned"))
		if l := s.layout(); len(l.Buckets) != 1 {
			t.Errorf("the removed buckets have left entries: %v", l.Buckets)
		}
		s.checkObjects()
	})
}

func TestOneConversionChangesAllFollowers(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := startDefaultsServer(t, 6, "3"), t.Context()
		buckets := []string{strings.Repeat("long", 15)}
		for i := range 10 {
			buckets = append(buckets, fmt.Sprint("bucket-", i))
		}
		for i, name := range buckets {
			if s.put(name, "key"); i%2 == 0 {
				s.check(s.s3.EnableVersioning(ctx, name))
			}
		}
		for _, step := range []struct {
			to, code string
			perByte  float64
		}{{"2+2", "2+2", 2}, {"4+2", "4+2", 1.5}, {"3", "", 3}} {
			before, done := s.layout().Epoch, make(chan struct{})
			go func() {
				defer close(done)
				clitest.WantOutput(t, true, "", "redundancy", step.to, "--yes")
			}()
			// A client gets only the newest layout, so it can miss the whole conversion.
			for began := time.Now(); !s.Nodes[0].Layout().IsChanging(layout.DefaultBucket); bubble.Sleep(time.Millisecond) {
				if time.Since(began) > time.Minute {
					t.Fatalf("the conversion to %s has not begun", step.to)
				}
			}
			s.check(s.s3.MakeBucket(ctx, "passing", minio.MakeBucketOptions{}))
			s.put("passing", step.to)
			s.remove("passing", step.to)
			s.check(s.s3.RemoveBucket(ctx, "passing"))
			buckets = append(buckets, "amid-"+strings.ReplaceAll(step.to, "+", "-"))
			s.put(buckets[len(buckets)-1], "key")
			<-done
			s.wantSpace(step.code, step.perByte, buckets...)
			s.checkObjects()
			const mostChanges = 150 // Each bucket alone would take at least 30 changes.
			l := s.layout()
			if t.Logf("%s: %d layout changes", step.to, l.Epoch-before); l.Epoch-before > mostChanges || l.IsDefaultOutdated() {
				t.Errorf("the conversion to %s took %d layout changes; outdated: %t", step.to, l.Epoch-before, l.IsDefaultOutdated())
			}
		}
		if l := s.layout(); l.HasDefaultBucket() || l.DefaultErasure != nil {
			t.Errorf("the replicated cluster has the default code %v, and the entries %v", l.DefaultErasure, l.Buckets)
		}
	})
}

// The layout after foci layout erasure is also the layout of an upgraded cluster with a default code.
func TestNewDefaultKeepsExistingBuckets(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := startDefaultsServer(t, 4, "3"), t.Context()
		s.put("objects", "key")
		s.put("tombstones", "key")
		s.remove("tombstones", "key")
		s.check(s.s3.MakeBucket(ctx, "marker", minio.MakeBucketOptions{}))
		uploaded := foci.Name{Bucket: "upload", Key: "key"}
		upload, err := s.session.Upload(uploaded)
		s.check(err)
		part, err := upload.Part(ctx, 1, strings.NewReader("part"), 4)
		s.check(err)

		clitest.MustRun(t, "layout", "erasure", "2+2", "--yes")
		l := s.layout()
		for _, name := range []string{"objects", "tombstones", "marker", "upload"} {
			if b := l.Buckets[name]; !b.Implicit || b.Since != 0 || !l.TargetOf(name).Equal(l.TargetOf("")) {
				t.Errorf("bucket %s has the entry %+v", name, b)
			}
		}
		s.wantBuckets("marker objects")
		_, err = upload.Complete(ctx, []client.Part{part}, client.PutOptions{})
		s.check(err)
		s.stored[uploaded] = []byte("part")
		s.put("new", "key")
		s.wantSpace("2+2", 2, "new")
		s.wantSpace("", 3, "objects")
		if now := s.layout(); now.Epoch != l.Epoch || now.Regrouped != l.Regrouped {
			t.Errorf("%d further layout changes", now.Epoch-l.Epoch)
		}

		clitest.MustRun(t, "layout", "erasure", "off")
		s.put("newer", "key")
		s.wantSpace("2+2", 2, "new")
		s.wantSpace("", 3, "newer", "objects")
		s.checkObjects()
	})
}

func TestFirstWriteDoesNotInheritRemovedRedundancy(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startDefaultsServer(t, 3, "3")
		clitest.MustRun(t, "bucket", "create", "scratch", "--replicas", "1")
		s.put("scratch", "old")
		s.remove("scratch", "old")
		clitest.MustRun(t, "bucket", "rm", "scratch")
		s.layout()
		_, err := s.session.Put(t.Context(), foci.Name{Bucket: "scratch", Key: "key"}, strings.NewReader("x"), 1, client.PutOptions{})
		if foci.KindOf(err) != foci.Invalid {
			t.Errorf("a put to the removed bucket: got %v, want Invalid", err)
		}
		file := t.TempDir() + "/file"
		clitest.WriteFile(t, file, []byte("content"))
		clitest.MustRun(t, "put", "scratch/key", file)
		s.layout()
		s.wantSpace("", 3, "scratch")
		s.checkObjects()
	})
}
