package rebalance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestShortLives: the node of a backend that takes a range over is killed again and again, long before
// it has compared all. The move ends all the same, and takes few questions more.
func TestShortLives(t *testing.T) {
	testmain.Slow(t)
	const objects = 3000
	from := backend(t, 1)
	for i := range objects {
		text := fmt.Appendf(nil, "content %d", i)
		storeIn(t, from, fmt.Sprint(i), record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1, Nonce: 1}, Size: uint64(len(text))}, Payload: text})
	}
	s := switched(t)
	_, atOnce, lives := takeOver(t, s, owners{{}: from}, 1<<20)
	if lives != 1 {
		t.Fatalf("%d lives without a kill", lives)
	}
	_, asked, lives := takeOver(t, s, owners{{}: from}, atOnce/8)
	t.Logf("%d questions in one life, %d in %d lives", atOnce, asked, lives)
	if asked > 2*atOnce {
		t.Errorf("%d questions in %d lives, %d in one", asked, lives, atOnce)
	}
}

// owners are the old owners of what is taken over; that without an id stands for all others.
type owners map[foci.BackendID]*store.Backend

func (o owners) answer(q codec.Message) (codec.Message, []byte, error) {
	b := o[q.(wire.Aimed).Aim().Backend]
	if b == nil {
		b = o[foci.BackendID{}]
	}
	return answer(b, q)
}

// takeOver fills a new backend by a node that is killed after so many questions, and started again. The
// last of the lives is that of all later ones, too.
func takeOver(t *testing.T, s *layout.Snapshot, from owners, life ...int) (to *store.Backend, asked, lives int) {
	t.Helper()
	disk := vfs.NewCrashable()
	for done := false; ; lives++ {
		if lives == 100 {
			t.Fatalf("the move has not ended after %d questions in %d lives", asked, lives)
		}
		to, err := store.Open(store.Options{FS: disk, Dir: "/b", Cluster: "test", ID: s.Moves[0].To})
		if err != nil {
			t.Fatal(err)
		}
		if done {
			t.Cleanup(func() { _ = to.Close() })
			return to, asked, lives
		}
		for _, b := range slices.Concat(slices.Collect(maps.Values(from)), []*store.Backend{to}) {
			testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
		}
		ctx, kill := context.WithCancel(t.Context())
		left := make(chan struct{}, life[min(lives, len(life)-1)])
		f := New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
			linked: func(foci.NodeID) bool { return true }, layout: func() *layout.Snapshot { return s }, rate: fast,
			call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
				select {
				case left <- struct{}{}:
					return from.answer(q)
				default:
					kill()
					return nil, nil, errors.New("killed")
				}
			},
			propose: func(context.Context, *layout.Layout) error {
				done = true
				kill()
				return nil
			},
		}})
		f.stage(ctx, &filling{to: to, pace: to.Device().NewTask(pace.Normal, fast), woken: make(chan struct{}, 1)}, s, &s.Moves[0])
		kill()
		asked += len(left)
		disk = disk.Clone(vfs.Crash{Unit: vfs.Page})
		if err := to.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestOwnerGoesAway in the middle of a pull: another one is asked soon. One that never had a link
// answers through relays, which may take long.
func TestOwnerGoesAway(t *testing.T) {
	testmain.Slow(t)
	for name, relayed := range map[string]bool{"lost": false, "relayed": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { ownerGoesAway(t, relayed) })
		})
	}
}

func ownerGoesAway(t *testing.T, relayed bool) {
	s := switched(t)
	from, to := backend(t, 1), backendWithID(t, s.Moves[0].To)
	owner := s.Moves[0].TokenRanges[0].Owner
	for _, b := range []*store.Backend{from, to} {
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
	}
	ctx, end := context.WithCancel(t.Context())
	defer end()
	var away, failed atomic.Bool
	away.Store(relayed)
	done, answers := false, requestTimeout
	if relayed {
		answers = 4 * unlinkedTimeout / 3
	}
	f := New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
		layout: func() *layout.Snapshot { return s }, rate: fast,
		linked: func(n foci.NodeID) bool { return !away.Load() || n != s.Backend(owner).Node },
		call: func(ctx context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			if q, is := q.(*wire.Sums); is && q.Backend == owner && (!relayed || q.From < digest.MinDepth && q.TokenRanges[0].First == 0) {
				away.Store(true)
				if err := pause(ctx, answers); err != nil {
					failed.Store(true)
					return nil, nil, err
				}
			}
			return answer(from, q)
		},
		propose: func(context.Context, *layout.Layout) error {
			done = true
			end()
			return nil
		},
	}})
	began := time.Now()
	f.stage(ctx, &filling{to: to, pace: to.Device().NewTask(pace.Normal, nil), woken: make(chan struct{}, 1)}, s, &s.Moves[0])
	if took := time.Since(began); !done || took > requestTimeout/2 || failed.Load() == relayed {
		t.Errorf("done: %v, given up: %v, after %v", done, failed.Load(), took)
	}
}

// fast is a rate that delays no test.
func fast() int64 { return 1 << 30 }
