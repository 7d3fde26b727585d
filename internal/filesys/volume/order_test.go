package volume

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// orderFixture sends single requests to the file system of a real cluster.
type orderFixture struct {
	*testing.T
	store *store
	trace foci.TraceID
}

func newOrderFixture(t *testing.T, cfg testcluster.Config) *orderFixture {
	f := &orderFixture{T: t}
	cluster := testcluster.Start(t, cfg)
	c, err := client.Dial(t.Context(), client.Config{Remotes: cluster.Addrs, Network: cluster.Network})
	f.must(err)
	t.Cleanup(func() { f.must(c.Close()) })
	f.must(Create(t.Context(), c, "home", CreateOptions{}))
	f.store = newStore(c, "home", foci.Version{}, slog.New(slog.DiscardHandler))
	return f
}

func (f *orderFixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// do performs a request under a new trace, and requires the given status.
func (f *orderFixture) do(kind mount.RequestKind, key, data string, order version.Order, want mount.Status) mount.Response {
	f.Helper()
	f.trace = (f.trace + 2).Note()
	r := f.store.perform(client.WithTrace(f.Context(), f.trace), &mount.Request{Kind: kind, Key: key, Data: []byte(data), Order: order}, upTo(maxObject))
	if r.Status != want {
		f.Fatalf("%v %s: %v, want %v; last error: %v", kind, key, r.Status, want, f.store.lastError())
	}
	return r
}

// wantPhases checks which methods the replicas have received for the last request. Each method is one round trip.
func (f *orderFixture) wantPhases(want ...string) {
	f.Helper()
	steps, err := peer.Trace(f.Context(), f.store.metadata.Client(), f.trace)
	f.must(err)
	got := slices.DeleteFunc([]string{"query", "prepare", "store"}, func(method string) bool {
		return !slices.ContainsFunc(steps, func(s report.TraceStep) bool { return strings.HasPrefix(s.What, method+" for group") })
	})
	if !slices.Equal(got, want) {
		f.Errorf("the replicas received %v, want %v", got, want)
	}
}

func (f *orderFixture) wantContent(key, want string) {
	f.Helper()
	if got := f.do(mount.Get, key, "", version.Order{}, mount.OK).Data; string(got) != want {
		f.Errorf("%s holds %.20q, want %.20q", key, got, want)
	}
}

// beat writes a session object and returns its version.
func (f *orderFixture) beat() foci.Version {
	return f.do(mount.Put, "session", "beat", version.Order{}, mount.OK).Version
}

func TestGuessTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newOrderFixture(t, testcluster.Config{})
		guess, block := version.Order{Guess: f.beat().Time}, strings.Repeat("b", 100<<10)
		f.wantPhases("query", "store")

		f.do(mount.Put, "block", block, guess, mount.OK)
		f.wantPhases("store")
		f.wantContent("block", block)
		f.do(mount.Swap, "slot", "changes", guess, mount.OK)
		f.wantPhases("store")
		f.wantContent("slot", "changes")
		f.do(mount.Swap, "trimmed", "changes", guess, mount.OK)
		f.do(mount.Remove, "trimmed", "", version.Order{Guess: f.beat().Time}, mount.OK)
		f.wantPhases("store")
		f.do(mount.Get, "trimmed", "", version.Order{}, mount.NotFound)
	})
}

// TestGuessFallsBack checks that a guess is neither hidden by a newer tombstone nor acknowledged under a seal.
func TestGuessFallsBack(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newOrderFixture(t, testcluster.Config{})
		guess, content := version.Order{Guess: f.beat().Time}, strings.Repeat("b", 100<<10)
		for key, kind := range map[string]mount.RequestKind{"block": mount.Put, "slot": mount.Swap} {
			f.do(mount.Remove, key, "", version.Order{}, mount.OK)
			f.do(kind, key, content, guess, mount.OK)
			f.wantContent(key, content)
		}
		f.do(mount.Swap, "sealed", "seal", version.Order{Above: f.beat(), Anchor: "session"}, mount.OK)
		f.do(mount.Swap, "sealed", "changes", guess, mount.Conflict)
		f.wantContent("sealed", "seal")
	})
}

// TestSealAfterClockCorrection checks that a journal can be sealed when its session object is far in the future.
func TestSealAfterClockCorrection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var ahead atomic.Int64
		now := func() int64 { return time.Now().UnixNano() + ahead.Load() }
		f := newOrderFixture(t, testcluster.Config{Tables: testcluster.Nodes(1), Change: func(_ int, cfg *node.Config) { cfg.Now = now }})
		ahead.Store(int64(time.Hour))
		dead := f.do(mount.Swap, "session", "dead", version.Order{Above: foci.Version{Time: now()}}, mount.OK).Version
		ahead.Store(0)
		if seal := f.do(mount.Swap, "slot", "seal", version.Order{Above: dead, Anchor: "session"}, mount.OK); seal.Version.Time <= dead.Time {
			t.Errorf("the seal has version %v, which is not after %v", seal.Version, dead)
		}
	})
}
