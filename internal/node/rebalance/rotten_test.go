package rebalance

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestOneRottenRecord: an old owner cannot read one of its records. The new one hears that, and
// gets all others.
func TestOneRottenRecord(t *testing.T) {
	fs := vfs.NewCrashable()
	o := store.Options{FS: fs, Dir: "/b", Cluster: "test", ID: foci.BackendID{1}}
	b, err := store.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	const objects = 600 // more than one pull asks for
	for i := range objects {
		text := fmt.Appendf(nil, "content %d.", i)
		storeIn(t, b, fmt.Sprint(i), record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1, Nonce: 1}, Size: uint64(len(text))}, Payload: text})
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("/b/segments")
	if err != nil {
		t.Fatal(err)
	}
	damaged := 0
	for _, n := range names {
		text, err := vfs.ReadFile(fs, "/b/segments/"+n, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(text, []byte("content 300.")); at >= 0 {
			text[at] = 'C'
			if err := vfs.WriteFile(fs, "/b/segments/"+n, text); err != nil {
				t.Fatal(err)
			}
			damaged++
		}
	}
	if b, err = store.Open(o); err != nil || damaged != 1 {
		t.Fatal(err, damaged)
	}
	defer func() { _ = b.Close() }()
	to := backend(t, 2)
	for _, b := range []*store.Backend{b, to} {
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
	}
	p := puller{
		cfg: &Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			return answer(b, q)
		}}},
		pace: to.Device().NewTask(pace.Normal, nil), to: to, sets: []uint32{0}, ranges: []ring.TokenRange{{First: 0, Last: math.MaxUint64}}, count: new(atomic.Int64),
	}
	moved, err := p.run(t.Context())
	if moved != objects-1 || foci.KindOf(err) != foci.Corrupt || err == nil {
		t.Errorf("%d of %d objects have moved; %v", moved, objects, err)
	}
}
