package objectlock

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	bucket   = "vault"
	patience = 90 * time.Second
)

var clusterKey = auth.Key{1}

func TestMain(m *testing.M) {
	if flag.Parse(); !testmain.System() {
		fmt.Println("skipped:", testmain.SystemOff)
		return
	}
	m.Run()
}

// cluster has three machines that keep no history, and clocks that the test can set.
type cluster struct {
	*testcluster.Cluster
	t     *testing.T
	ahead [3]atomic.Int64
	admin *client.Client
	// change, if not nil, edits the configuration of each node that starts.
	change func(*node.Config)
	// s is an administrator's session, and bypass is the same with BypassGovernance.
	s, bypass *client.Session
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	return newClusterWithGroups(t, 0)
}

// newClusterWithGroups starts a cluster with the given number of manual groups, or an automatic cluster for zero.
func newClusterWithGroups(t *testing.T, groups int) *cluster {
	t.Helper()
	c := &cluster{t: t}
	c.Cluster = testcluster.Start(t, testcluster.Config{Groups: groups, Change: func(i int, cfg *node.Config) {
		cfg.Auth, cfg.HistoryAge, cfg.CompactGarbage = auth.WithKey(clusterKey), time.Millisecond, 5
		cfg.Now = func() int64 { return time.Now().UnixNano() + c.ahead[i].Load() }
		if c.change != nil {
			c.change(cfg)
		}
	}})
	c.admin = c.dial("*=rw,admin")
	c.s = c.admin.Session(client.SessionOptions{})
	c.bypass = c.s.With(client.SessionOptions{BypassGovernance: true})
	c.must(c.admin.CreateBucket(t.Context(), bucket, client.BucketOptions{}))
	return c
}

// newLocked returns a cluster whose bucket has object lock.
func newLocked(t *testing.T, defaults client.BucketLock) *cluster {
	t.Helper()
	c := newCluster(t)
	c.enable(defaults)
	return c
}

func (c *cluster) enable(defaults client.BucketLock) {
	c.t.Helper()
	c.must(c.admin.SetBucket(c.t.Context(), bucket, client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &defaults}))
}

func (c *cluster) dial(rights string) *client.Client {
	c.t.Helper()
	cl, err := client.Dial(c.t.Context(), client.Config{
		Network: c.Network, Remotes: c.Addrs, Logger: testcluster.Logger(),
		Credential: authtest.File(c.t, authtest.Authority(c.t, clusterKey), "tester", rights),
	})
	c.must(err)
	c.t.Cleanup(func() { c.must(cl.Close()) })
	return cl
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func name(key string) foci.Name { return foci.Name{Bucket: bucket, Key: key} }

func retained(mode client.RetentionMode, d time.Duration) client.ObjectLock {
	return client.ObjectLock{Mode: mode, RetainUntil: time.Now().Add(d).UTC().Truncate(time.Second)}
}

// large returns content of two chunks.
func large(fill byte) []byte { return bytes.Repeat([]byte{fill}, foci.MaxPayload+1000) }

// version is a version that a test has written.
type version struct {
	name    foci.Name
	id      client.VersionID
	content []byte
}

func (c *cluster) put(key string, content []byte, lock client.ObjectLock) version {
	c.t.Helper()
	r, err := c.s.Put(c.t.Context(), name(key), bytes.NewReader(content), int64(len(content)), client.PutOptions{Lock: lock})
	c.must(err)
	if r.VersionID == "" {
		r.VersionID = client.NullVersion
	}
	return version{name(key), r.VersionID, content}
}

func (c *cluster) delete(s *client.Session, v version) error {
	_, err := s.DeleteVersion(c.t.Context(), v.name, v.id)
	return err
}

func (c *cluster) lockOf(v version) client.ObjectLock {
	c.t.Helper()
	l, err := c.s.ObjectLock(c.t.Context(), v.name, v.id)
	c.must(err)
	return l
}

func (c *cluster) wantLocked(what string, err error) {
	c.t.Helper()
	if !errors.Is(err, foci.ErrLocked) || foci.KindOf(err) != foci.Denied {
		c.t.Errorf("%s: %v, want a certain refusal by the lock", what, err)
	}
}

func (c *cluster) wantKind(what string, kind foci.Kind, err error) {
	c.t.Helper()
	if err == nil || foci.KindOf(err) != kind {
		c.t.Errorf("%s: %v, want %v", what, err, kind)
	}
}

// wantIntact checks that the versions are listed and have their content.
func (c *cluster) wantIntact(all ...version) {
	c.t.Helper()
	var listed []string
	for v, err := range c.s.ListVersions(c.t.Context(), bucket, client.ListVersionsOptions{}) {
		c.must(err)
		listed = append(listed, v.Key+" "+string(v.ID))
	}
	for _, v := range all {
		o, err := c.s.Open(c.t.Context(), v.name, client.OpenOptions{VersionID: v.id})
		c.must(err)
		r := o.Range(0, -1)
		got, err := io.ReadAll(r)
		c.must(errors.Join(err, r.Close(), o.Close()))
		if !bytes.Equal(got, v.content) || !slices.Contains(listed, v.name.Key+" "+string(v.id)) {
			c.t.Errorf("version %v of %v: its %d bytes differ, or it is not among %q", v.id, v.name, len(got), listed)
		}
	}
}

// maintain runs repair, a collection that aborts all uploads, and compaction.
func (c *cluster) maintain() {
	c.t.Helper()
	ctx := c.t.Context()
	_, err := topology.Comparisons(ctx, c.admin, true)
	c.must(err)
	testwait.Until(c.t, patience, "repair ends", func() error {
		all, err := topology.Comparisons(ctx, c.admin, false)
		return errors.Join(err, unfinished(all, func(r report.ComparisonReport) bool { return r.Asked }))
	})
	_, err = topology.Collect(ctx, c.admin, topology.CollectOptions{AbortUploads: true, AwaitExpiry: true})
	c.must(err)
	_, err = topology.Compactions(ctx, c.admin, true)
	c.must(err)
	testwait.Until(c.t, patience, "compaction ends", func() error {
		all, err := topology.Compactions(ctx, c.admin, false)
		return errors.Join(err, unfinished(all, func(r report.CompactionReport) bool { return r.Asked }))
	})
}

func unfinished[T any](all []peer.ProcessStatus[[]T], running func(T) bool) error {
	for _, p := range all {
		if p.Is == nil || slices.ContainsFunc(*p.Is, running) {
			return fmt.Errorf("a node has not finished: %+v", p)
		}
	}
	return nil
}
