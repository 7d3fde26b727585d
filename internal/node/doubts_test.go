package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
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
	t.Parallel()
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
}
