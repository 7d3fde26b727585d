package cli_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/remote/destination"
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
	nodes := clitest.StartNodes(t, 3, func(_ int, cfg *node.Config) { cfg.KeepersNow = true })
	ctx, cancel := context.WithCancelCause(t.Context())
	// The store never responds, so the import makes no progress.
	store := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ctx.Done() }))
	defer store.Close()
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
	status := cli.Run(ctx, &command.App{Stdout: io.Discard, Stderr: stderr, Env: clitest.Env(t)}, []string{"import", "old/photos", "--json"})
	if context.Cause(ctx) != errNamed {
		t.Errorf("the import ended with status %d, and has not named the node", status)
	}
}
