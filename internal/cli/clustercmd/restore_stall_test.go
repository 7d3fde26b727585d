package clustercmd_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var errTextSeen = errors.New("the text has appeared")

// cancelAtText ends a command when the command prints a text.
type cancelAtText struct {
	text   string
	cancel context.CancelCauseFunc
}

func (c cancelAtText) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(c.text)) {
		c.cancel(errTextSeen)
	}
	return len(p), nil
}

// An old version needs every group, so its restore waits for a node that is down.
func TestRestoreNamesTheNodeThatItWaitsFor(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := clitest.StartServers(t, 3)
		s := client.Hosted(nodes.Nodes[0].Peer()).Session(client.SessionOptions{Timeout: time.Minute})
		for _, bucket := range []string{"photos", "copy"} {
			clitest.MustRun(t, "bucket", "create", bucket)
			clitest.MustRun(t, "bucket", "set", bucket, "--versioning", "enabled")
		}
		old := client.PutVersionOptions{ID: foci.Version{Time: time.Now().Add(-24 * time.Hour).UnixNano(), Nonce: 1}}
		if _, err := s.PutVersion(t.Context(), foci.Name{Bucket: "photos", Key: "k"}, strings.NewReader("x"), 1, old); err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		clitest.MustRun(t, "backups", "create", dir)
		if err := nodes.Stop(2); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		app := clitest.App(t, io.Discard, cancelAtText{"do not respond: n3;", cancel})
		status := cli.Run(ctx, app, []string{"restore", dir, "--bucket", "photos", "--as", "copy"})
		if context.Cause(ctx) != errTextSeen {
			t.Errorf("the restore ended with status %d, and has not named the node", status)
		}
	})
}
