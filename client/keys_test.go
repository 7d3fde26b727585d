package client_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
)

func TestConcurrentFirstUsesCreateOneDataKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		var all sync.WaitGroup
		for i := range 9 {
			all.Go(func() {
				if err := c.Nodes[i%3].Peer().RequireKey(t.Context(), "photos", client.DefaultKey); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		for _, n := range c.Nodes {
			if keys := n.Layout().DataKeys; len(keys) != 1 || n.Keys().Check() != nil {
				t.Errorf("%d data keys, want 1: %v", len(keys), n.Keys().Check())
			}
		}
	})
}

func TestFirstUseNeedsTheSameKeyOnEveryNode(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, testcluster.Config{Tables: testcluster.Nodes(3), Change: func(i int, cfg *node.Config) {
			if cfg.MasterKeys = cfg.MasterKeys.Join(keyring.Generate("differs")); i < 2 {
				cfg.MasterKeys = cfg.MasterKeys.Join(keyring.Generate("partial"))
			}
		}})
		s := c.dial(client.SessionOptions{})
		registerBuckets(t, s, "photos")
		refused := func(key string, kind foci.Kind, want string) {
			t.Helper()
			err := s.Client().SetBucket(t.Context(), "photos", client.BucketSettings{Encryption: &client.Encryption{Key: key}})
			if foci.KindOf(err) != kind || !strings.Contains(err.Error(), want) {
				t.Errorf("key %s: got %v, want %v with %q", key, err, kind, want)
			}
		}
		refused("absent", foci.Invalid, "no node has a master key of this name")
		refused("partial", foci.Invalid, "these nodes lack it: n3")
		refused("differs", foci.Invalid, "different keys of this name: n1 has")
		refused("Not/Valid", foci.Invalid, "lowercase letters")
		if names, err := bucketlayout.EncryptionKeys(t.Context(), s.Client()); err != nil || !slices.Contains(names, testcluster.NamedKey) {
			t.Errorf("names %v, %v", names, err)
		}
		c.stop(2)
		refused(client.DefaultKey, foci.Unreachable, "n3")
	})
}

func TestNodeWithoutTheKeyIsNotAdded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		if err := c.Nodes[0].Peer().RequireKey(t.Context(), "photos", client.DefaultKey); err != nil {
			t.Fatal(err)
		}
		for _, keys := range []*keyring.Masters{keyring.Generate(client.DefaultKey), testcluster.MasterKeys} {
			bind, err := route.ParseBind(testports.Addr(t)+":2-0", "")
			if err != nil {
				t.Fatal(err)
			}
			n, err := node.New(node.Config{
				Network: bubble.Net(t), Cluster: "test", Dir: t.TempDir(), Role: foci.RoleData, MasterKeys: keys, Grace: time.Millisecond,
				Addresses: []route.Bind{bind}, Seeds: []route.Remote{c.Layout.Nodes[0].Addrs[0].Remote()},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			soon(t, "the nodes are linked", func() bool { return c.Nodes[0].Peer().Paths().IsUp(n.ID()) })
			add := &topology.LayoutChange{AddNodes: []topology.NewNode{{ID: n.ID(), Name: "new", Addrs: []string{bind.Addr.String()}}}}
			_, err = topology.ChangeLayout(t.Context(), c.dial(client.SessionOptions{}).Client(), add)
			if has := keys == testcluster.MasterKeys; has != (err == nil) || !has && !strings.Contains(err.Error(), `lacks master key "default"`) {
				t.Errorf("the node has the key: %t; got %v", has, err)
			}
		}
	})
}

func TestKeeperRecoveryKeepsDataKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key, err := testcluster.MasterKeys.NewDataKey(testcluster.MasterKeys.List()[0])
		if err != nil {
			t.Fatal(err)
		}
		c := newClusterWith(t, 2, func(i int, cfg *node.Config) { // Only the first node's layout has the key.
			if cfg.Layout = cfg.Layout.Clone(); i == 0 {
				cfg.Layout = cfg.Layout.EditKeys().WithKeys([]keyring.DataKey{key})
			}
			cfg.Layout.Epoch = 5
			cfg.Layout.Record(time.Unix(1, 0), "change "+testcluster.Name(i))
		})
		soon(t, "the nodes have noticed the two layouts", func() bool { return c.Nodes[0].Status().NotVoting != "" && c.Nodes[1].Status().NotVoting != "" })
		if _, err := topology.RecoverLayout(t.Context(), c.dial(client.SessionOptions{}).Client(), c.Layout.Nodes[1].ID, false, "test"); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Nodes[1].Keys().ByID(key.ID); errors.Is(err, keyring.ErrMissing) {
			t.Error(err)
		}
	})
}
