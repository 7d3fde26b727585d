package client_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/auth"
)

// TestCompleteRefusesMissingPart checks that Complete does not replace an object by one that
// cannot be read. A cluster that was restored from a backup lacks the parts of the old cluster.
func TestCompleteRefusesMissingPart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		old := newCluster(t, 1).dial(client.SessionOptions{})
		put(t, s, "k", []byte("before"))

		aborted := beginUpload(t, s, "k")
		freed := putPart(t, aborted, 2, []byte("freed"))
		if err := aborted.Abort(t.Context()); err != nil {
			t.Fatal(err)
		}
		present := putPart(t, beginUpload(t, s, "k"), 1, []byte("present"))
		u := beginUpload(t, s, "k")
		for what, missing := range map[string]client.Part{
			"of another cluster":   putPart(t, beginUpload(t, old, "k"), 2, []byte("elsewhere")),
			"of an aborted upload": freed,
		} {
			if _, err := u.Complete(t.Context(), []client.Part{present, missing}, client.PutOptions{}); !errors.Is(err, foci.Gone) {
				t.Fatalf("complete with a part %s: %v, want %v", what, err, foci.Gone)
			}
			if got := get(t, s, "k", client.GetOptions{}); string(got) != "before" {
				t.Errorf("after a complete with a part %s, the object is %q", what, got)
			}
		}

		again := putPart(t, u, 2, []byte(" again"))
		if _, err := u.Complete(t.Context(), []client.Part{present, again}, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		if got := get(t, s, "k", client.GetOptions{}); !bytes.Equal(got, []byte("present again")) {
			t.Errorf("the object is %q", got)
		}
	})
}

// TestWriterCompletesForeignPart checks that looking up a part does not need the right to read.
func TestWriterCompletesForeignPart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		s := c.dialWith(client.Config{Credential: credential(t, name("k").Bucket+"=w")}).Session(client.SessionOptions{})
		part := putPart(t, beginUpload(t, s, "k"), 1, []byte("content"))
		if _, err := beginUpload(t, s, "k").Complete(t.Context(), []client.Part{part}, client.PutOptions{}); err != nil {
			t.Error(err)
		}
	})
}
