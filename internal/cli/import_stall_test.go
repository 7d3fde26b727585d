package cli_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// writerFunc passes each write to a function.
type writerFunc func(p []byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

func TestStalledImportNamesTheNodeThatIsDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := clitest.StartNodes(t, 3, nil)
		ctx, cancel := context.WithCancelCause(t.Context())
		// The store never responds, so the import makes no progress.
		store := bubble.Server(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ctx.Done() }))
		defer cancel(nil)
		s := client.Hosted(nodes.Nodes[0].Peer()).Session(client.SessionOptions{})
		old := destination.Destination{Name: "old", Kind: destination.S3, Address: store.URL, Region: "us-east-1"}
		if err := destination.NewStore(s).Add(ctx, old, destination.Secret{AccessKey: "key", SecretKey: destinationSecret}); err != nil {
			t.Fatal(err)
		}
		if err := nodes.Stop(2); err != nil {
			t.Fatal(err)
		}
		errNamed := errors.New("the import has named the node")
		stderr := writerFunc(func(p []byte) {
			t.Logf("%s", p)
			if bytes.Contains(p, []byte("do not respond: n3; an import needs")) {
				cancel(errNamed)
			}
		})
		status := cli.Run(ctx, clitest.App(t, io.Discard, stderr), []string{"import", "old/photos", "--json"})
		if context.Cause(ctx) != errNamed {
			t.Errorf("the import ended with status %d, and has not named the node", status)
		}
	})
}
