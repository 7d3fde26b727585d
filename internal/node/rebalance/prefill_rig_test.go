package rebalance

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/envelope"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/diskcost"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// refillRig refills the backend of group 1 from the backends of groups 2 and 3. Each backend has its own modelled disk.
type refillRig struct {
	t        *testing.T
	layout   *layout.Snapshot
	backends map[foci.Group]*store.Backend
	disks    map[foci.Group]*diskcost.FS
	window   int // window replaces the capacity of the prefills' windows unless it is zero.

	mu sync.Mutex // mu serializes the requests, so that the order of reads does not depend on the scheduler.
	// onRequest runs before each request, and may be nil. If it returns false, the refill is interrupted.
	onRequest func(codec.Message) bool
}

// oneKey implements atrest.Keys.
type oneKey struct{}

func (oneKey) DefaultOf(string) string { return "" }

func (k oneKey) Current(name string) (envelope.Key, error) {
	secret, err := k.ByID(envelope.KeyID{1})
	return envelope.Key{Name: name, ID: envelope.KeyID{1}, Secret: secret}, err
}

func (oneKey) ByID(envelope.KeyID) ([]byte, error) { return bytes.Repeat([]byte("key!"), 8), nil }

func newRefillRig(t *testing.T, change func(*store.Options)) *refillRig {
	r := &refillRig{t: t, backends: map[foci.Group]*store.Backend{}, disks: map[foci.Group]*diskcost.FS{}}
	l := switched(t).Clone()
	l.Backends, l.Moves = nil, nil
	for g := foci.Group(1); g <= 3; g++ {
		r.disks[g] = diskcost.New(storetest.Unsynced(vfs.NewCrashable()))
		o := store.Options{
			FS: r.disks[g], Dir: "/b", Cluster: "test", ID: foci.BackendID{byte(g)}, Keys: oneKey{},
			HistoryVersions: 9, NoCompaction: true, ScrubEvery: -1, Logger: slog.New(slog.DiscardHandler),
		}
		if change != nil {
			change(&o)
		}
		b, err := store.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = b.Close() })
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
		r.backends[g] = b
		l.Backends = append(l.Backends, layout.Backend{ID: b.ID(), Node: l.Nodes[0].ID, Group: g, Weight: 1, Points: []layout.Point{0}})
	}
	next, err := l.EditMoves().Claim(r.backends[1].ID(), r.backends[1].Directory().Birth(), false)
	if err == nil {
		r.layout, err = layout.NewSnapshot(next)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// put stores records on both sources.
func (r *refillRig) put(records ...record.Record) {
	r.t.Helper()
	for g := foci.Group(2); g <= 3; g++ {
		stores := make([]*wire.Store, len(records))
		for i := range records {
			stores[i] = new(puller).storeOf(&records[i])
		}
		for _, result := range r.backends[g].PutAll(stores) {
			if result.Err != nil {
				r.t.Fatal(result.Err)
			}
		}
	}
}

// run runs the refill until it has finished or is interrupted, and resets the disks' counts first.
func (r *refillRig) run() (finished bool, objects int64) {
	for _, d := range r.disks {
		d.Take()
	}
	ctx, end := context.WithTimeout(r.t.Context(), 10*time.Minute) // The race detector can slow a refill to minutes.
	defer end()
	f := New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
		layout: func() *layout.Snapshot { return r.layout }, linked: func(foci.NodeID) bool { return true },
		call: func(ctx context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.onRequest != nil && !r.onRequest(q) {
				end()
			}
			if ctx.Err() != nil {
				return nil, nil, ctx.Err()
			}
			return r.answer(q)
		},
		propose: func(context.Context, *layout.Layout) error {
			finished = true
			end()
			return nil
		},
	}})
	if r.window != 0 {
		f.windowRecords = r.window
	}
	to := r.backends[1]
	w := &filling{to: to, pace: to.Device().NewTask(pace.Normal, nil), woken: make(chan struct{}, 1)}
	f.stage(ctx, w, r.layout, &r.layout.Moves[0])
	return finished, w.moved.Load()
}

// answer serves a request. The request and the response pass through their encodings.
func (r *refillRig) answer(q codec.Message) (codec.Message, []byte, error) {
	row := wire.MethodOf(q).Row()
	request, reply := row.NewRequest(), row.NewReply()
	if err := codec.Unmarshal(q.Append(nil), request); err != nil {
		r.t.Errorf("%T: %v", q, err)
		return nil, nil, err
	}
	m, body, err := answer(r.backends[q.(wire.Aimed).Aim().Group], request)
	if err != nil {
		return nil, nil, err
	}
	return reply, body, codec.Unmarshal(m.Append(nil), reply)
}

// finish runs the refill to its end, and checks that the backend is in sync.
func (r *refillRig) finish() (objects int64) {
	r.t.Helper()
	finished, objects := r.run()
	if got, want := r.backends[1].Stats().AllSum, r.backends[2].Stats().AllSum; !finished || got != want {
		r.t.Fatalf("finished: %t, with the sum %s, want %s", finished, got, want)
	}
	return objects
}

// awaitSummaries waits until the sealed segments of the sources have summaries.
func (r *refillRig) awaitSummaries() {
	r.t.Helper()
	for g := foci.Group(2); g <= 3; g++ {
		files := segment.NewFiles(r.disks[g], "/b/segments", 0)
		testwait.True(r.t, time.Minute, "the sealed segments have summaries", func() bool {
			summarized, err := files.Summarized()
			return err == nil && len(summarized) == len(r.backends[g].Compaction().Manifest().Entries())-1
		})
	}
}

// logCost returns the work of a group's disk in the directory of the log.
func (r *refillRig) logCost(g foci.Group) diskcost.Counts {
	return r.disks[g].Take().Sum(func(path string) bool { return strings.Contains(path, "/segments") })
}

// expectSameLogs checks that the refilled backend returns the records and the content of a source.
func (r *refillRig) expectSameLogs(records []record.Record) {
	r.t.Helper()
	checked := map[foci.ID]bool{}
	for i := range records {
		id := records[i].ID
		if checked[id] {
			continue
		}
		checked[id] = true
		var logs [2]string
		for k, b := range []*store.Backend{r.backends[1], r.backends[2]} {
			log, body, err := b.Fetch(&wire.Fetch{ID: id, MaxBytes: foci.MaxPayload}, nil)
			if err != nil {
				r.t.Fatal(err)
			}
			logs[k] = string(log.Append(body))
		}
		if logs[0] != logs[1] {
			r.t.Fatalf("the log of %v differs from the source's log", records[i].Name)
		}
	}
}

// puts returns a put of the given time and size for each of n keys.
func puts(n int, at int64, size int) (all []record.Record) {
	for i := range n {
		all = append(all, storetest.Record(record.OpPut, fmt.Sprint(i), at, bytes.Repeat([]byte{byte(i)}, size), nil))
	}
	return all
}
