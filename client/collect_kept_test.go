package client_test

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestContentInUseDoesNotBlockCollection removes an object while an upload to the same key shares its
// chunks. The collector must keep the chunks, and must not report that as a failure.
func TestContentInUseDoesNotBlockCollection(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCollected(t, nil), t.Context()
		content := random(twoChunks, 1)
		put(t, c.s, "key", content)
		member := client.Hosted(c.Nodes[0].Peer())
		defer member.Close()
		s := member.Session(client.SessionOptions{})
		source := checked(s.Open(ctx, name("key"), client.OpenOptions{}))(t)
		defer source.Close()
		u := checked(s.Upload(name("key")))(t)
		part := checked(u.CopyPart(ctx, 1, source, 0, -1))(t)
		c.remove("key")
		// The upload has a claim of its own. A periodic round may release the removed manifest record before the request does.
		if r := c.collectAll(topology.CollectOptions{}); r.Released > 1 || r.Retained != 0 {
			t.Fatalf("with an unfinished upload: %+v", r)
		}
		checked(u.Complete(ctx, []client.Part{part}, client.PutOptions{}))(t)
		c.has("key", content)
		c.remove("key")
		c.collectAll(topology.CollectOptions{})
		c.awaitLogs(0, true)
	})
}

// An old upload may have lost chunks before the cluster had reference records. A collector that has only begun to
// release the upload leaves a record, which must not count as proof that the chunks exist.
func TestClosingRecordDoesNotProveOldUpload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCollected(t, nil), t.Context()
		peer := c.Nodes[0].Peer()
		uploads, u := peer.Uploads(foci.Reg), claims.Upload{Bucket: name("key").Bucket, ID: foci.UploadID{1}}
		other := foci.ObjectID(name("other")) // Adding and removing this claim leaves a record with only the origin's claim.
		checked(uploads.Admit(ctx, u, claims.Admission{Object: other, Shared: true}))(t)
		testwait.Until(t, patience, "the claim is removed", func() error { return failed(uploads.Release(ctx, u, claims.Release{Object: other})) })
		if checked(uploads.Admit(ctx, u, claims.Admission{Object: foci.ObjectID(name("key")), Unproven: true}))(t) {
			t.Error("a manifest record was admitted for chunks that may have been freed")
		}
	})
}
