package integration

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMain(m *testing.M) {
	testmain.Parallel()
	m.Run()
}

// patience is a timeout that only a hang can reach.
const patience = 5 * time.Minute

// nodes describes a cluster of machines with one disk each.
func nodes(count int) testcluster.Config { return testcluster.Config{Tables: testcluster.Nodes(count)} }

// dial returns a client that is closed when the test ends.
func dial(t *testing.T, cfg client.Config) *client.Client {
	t.Helper()
	if cfg.Network == nil {
		cfg.Network = bubble.Net(t)
	}
	c := checked(client.Dial(t.Context(), cfg))(t)
	t.Cleanup(func() { check(t, c.Close()) })
	return c
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checked returns a function that fails the test on an error, and otherwise returns the value.
func checked[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func failed[T any](_ T, err error) error { return err }

func wantKind(t *testing.T, kind foci.Kind, err error) {
	t.Helper()
	if err == nil || foci.KindOf(err) != kind {
		t.Errorf("got %v, want an error of the kind %v", err, kind)
	}
}
