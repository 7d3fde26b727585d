package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// putEverywhere stores content in all groups, and returns its version.
func (c *movingCluster) putEverywhere(key string, content []byte) foci.Version {
	c.t.Helper()
	s := c.client.Session(client.SessionOptions{Timeout: regroupPatience, Ack: foci.All})
	r, err := s.Put(c.t.Context(), moving(key), bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	c.must(nil, err)
	return r.Version
}

// doubt marks an object as in doubt up to a version, as a refill does.
func (c *movingCluster) doubt(key string, until foci.Version, groups ...foci.Group) {
	c.t.Helper()
	for _, g := range groups {
		b := c.Nodes[g-1].OwnBackend(c.Layout.Backends[g-1].ID)
		c.must(nil, b.Promises().Distrust(foci.ObjectID(moving(key)), until, true))
	}
}

// readAt reads an object at a consistency level, and compares the content.
func (c *movingCluster) readAt(level foci.Level, key string, want []byte) error {
	s := c.client.Session(client.SessionOptions{Timeout: regroupPatience, Read: level})
	obj, err := s.Get(c.t.Context(), moving(key), client.GetOptions{})
	if err != nil {
		return err
	}
	got, err := io.ReadAll(obj)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("read %d bytes that differ from the %d bytes that were written", len(got), len(want))
	}
	return errors.Join(err, obj.Close())
}

// TestObjectsInDoubtAreReadable marks objects on half of six groups. The other half is enough for a comparison of
// all groups, but most quorums contain too few of those groups.
func TestObjectsInDoubtAreReadable(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		content := randomBytes(300 << 10)
		var newest foci.Version
		for i := range 8 {
			key := fmt.Sprint("doubted ", i)
			newest = c.putEverywhere(key, content)
			c.doubt(key, newest, 1, 2, 3)
			if err := c.readAt(foci.Quorum, key, content); err != nil {
				t.Errorf("%s: %v", key, err)
			}
		}
		c.doubt("absent", newest, sixGroups...)
		if err := c.readAt(foci.Quorum, "absent", nil); !errors.Is(err, foci.NotFound) {
			t.Errorf("an absent object in a marked token range: %v, want NotFound", err)
		}
	})
}

// putLog stores an object that does not fit into one record. It returns the object's base and content.
func (c *movingCluster) putLog(key string) (foci.Version, []byte) {
	c.t.Helper()
	half := randomBytes(foci.MaxPayload/2 + 1)
	base := c.putEverywhere(key, half)
	s := c.client.Session(client.SessionOptions{Timeout: regroupPatience, Ack: foci.All})
	c.must(s.Append(c.t.Context(), moving(key), bytes.NewReader(half), int64(len(half))))
	return base, slices.Concat(half, half)
}

// TestUncopyableObjectsInDoubt marks two objects on all replicas. No confirmation can store either object again.
func TestUncopyableObjectsInDoubt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1, 2, 3)
		base, content := c.putLog("log")
		c.doubt("log", base, 1, 2, 3)
		c.must(nil, c.readAt(foci.Quorum, "log", content))
		c.must(nil, c.readAt(foci.All, "log", content))

		content = randomBytes(100)
		base = c.putEverywhere("damaged", content)
		for node := range c.Nodes {
			c.spoil(node, content)
		}
		c.doubt("damaged", base, 1, 2, 3)
		s := c.client.Session(client.SessionOptions{Timeout: regroupPatience})
		if info, err := s.Stat(t.Context(), moving("damaged")); err != nil || info.Version != base {
			t.Errorf("the damaged object has the state %+v, %v; want the version %v", info, err, base)
		}
		c.wantCorrupt([]foci.Name{moving("damaged")})
	})
}

// TestRepairConfirmsObjectsInDoubt checks that anti-entropy confirms objects that nobody reads. An object that does not
// fit into one record is reported until all of its groups are up.
func TestRepairConfirmsObjectsInDoubt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1, 2, 3)
		small := c.putEverywhere("small", []byte("small"))
		log, content := c.putLog("log")
		c.must(nil, c.Stop(2))
		c.doubt("small", small, 1)
		c.doubt("log", log, 1)

		c.awaitUnconfirmed(1)
		testwait.Until(t, regroupPatience, "the small object is confirmed", func() error {
			state, err := c.Nodes[0].OwnBackend(c.Layout.Backends[0].ID).ReplicaState(foci.ObjectID(moving("small")))
			if err == nil && !small.Less(state.Base) {
				err = fmt.Errorf("its base is still %v", state.Base)
			}
			return err
		})
		c.must(nil, c.readAt(foci.One, "log", content))

		c.must(nil, c.Start(2))
		awaitQuorum(t, c.Nodes[2])
		c.awaitUnconfirmed(0)
		c.must(nil, c.Stop(2))
		c.must(nil, c.readAt(foci.Quorum, "log", content)) // The quorum depends on the replica that was in doubt.
	})
}

// awaitUnconfirmed requests repairs until the first backend reports the given number of objects that it cannot confirm.
func (c *movingCluster) awaitUnconfirmed(want int) {
	c.t.Helper()
	testwait.Until(c.t, regroupPatience, "the backend reports its objects in doubt", func() error {
		if got := c.Nodes[0].Status().Backends[0].Unconfirmed; got != want {
			_, err := topology.Comparisons(c.t.Context(), c.client, true)
			return errors.Join(fmt.Errorf("%d objects are unconfirmed, want %d", got, want), err)
		}
		return nil
	})
}

// TestReferenceRecordsHaveTheirOwnRepairSlots takes all slots for read repairs, as many confirmations of manifest records
// do. Each of those confirmations may wait for the repair of a reference record.
func TestReferenceRecordsHaveTheirOwnRepairSlots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := guard(t)
		g.second(t)
		references := rights.ReferencesOf("photos")
		stored := make(chan error, 1)
		g.node.OwnBackend(g.layout.Backends[0].ID).Put(g.store(references, "key"), func(_ bool, err error) { stored <- err })
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
		_, end := g.node.BeginWriteBacks(share.Who{Member: true})
		defer end()
		confirm := func(bucket string) error {
			m := g.hint(bucket, "key")
			m.Now, m.Missed = true, m.Group
			_, err := call(t, g.link, m)
			return err
		}
		if err := confirm("photos"); !errors.Is(err, foci.Busy) {
			t.Errorf("the repair of an object: %v, want Busy", err)
		}
		if err := confirm(references); err != nil {
			t.Errorf("the repair of a reference record: %v", err)
		}
	})
}
