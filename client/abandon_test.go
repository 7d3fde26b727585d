package client_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestFailedWritesFreeTheirChunks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(3)})
		ctx, n, content := t.Context(), foci.Name{Bucket: "failing", Key: "k"}, random(5<<20, 1)
		s := client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{})
		kept, err := s.Upload(n)
		if err != nil {
			t.Fatal(err)
		}
		putPart(t, kept, 1, content)
		if _, err := kept.Complete(ctx, nil, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		kept.Abandon()

		broken := io.MultiReader(bytes.NewReader(random(9<<20, 2)), iotest.ErrReader(errors.New("broken")))
		if _, err := s.Put(ctx, n, broken, 20<<20, client.PutOptions{}); err == nil {
			t.Fatal("a put with broken content succeeds")
		}
		if _, err := s.Put(ctx, n, bytes.NewReader(content), int64(len(content)), client.PutOptions{IfAbsent: true}); !errors.Is(err, foci.PreconditionFailed) {
			t.Fatal(err)
		}
		u, _ := s.Upload(n)
		putPart(t, u, 1, content)
		if _, err := u.Complete(ctx, nil, client.PutOptions{IfAbsent: true}); !errors.Is(err, foci.PreconditionFailed) {
			t.Fatal(err)
		}
		u.Abandon()

		testwait.True(t, time.Minute, "only the object's chunks remain", func() bool {
			usage, err := s.Usage(ctx, n.Bucket)
			return err == nil && usage.ChunkBytes == int64(len(content))
		})
		r, err := s.Get(ctx, n, client.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			t.Errorf("the object has lost its content: %v", err)
		}
	})
}
