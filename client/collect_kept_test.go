package client_test

import (
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peerclient"
)

// TestContentInUseDoesNotBlockCollection removes an object while an upload to the same key shares its
// chunks. The collector must keep the chunks, and must not report that as a failure.
func TestContentInUseDoesNotBlockCollection(t *testing.T) {
	t.Parallel()
	c, ctx := newCollected(t, nil), t.Context()
	content := random(twoChunks, 1)
	put(t, c.s, "key", content)
	member := checked(peerclient.New(c.Nodes[0].Peer()))(t)
	defer member.Close()
	s := member.Session(client.SessionOptions{})
	source := checked(s.Open(ctx, name("key"), client.OpenOptions{}))(t)
	defer source.Close()
	u := checked(s.Upload(name("key")))(t)
	part := checked(u.CopyPart(ctx, 1, source, 0, -1))(t)
	c.remove("key")
	if r := c.collectAll(client.CollectOptions{}); r.Released != 0 || r.Retained != 1 {
		t.Fatalf("with an unfinished upload: %+v", r)
	}
	checked(u.Complete(ctx, []client.Part{part}, client.PutOptions{}))(t)
	c.has("key", content)
}
