package fsexport

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestCodedFileSystemDuringOutages(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		r := newRigOn(t, 3, "2+1")
		want := make([]byte, 5<<20)
		_, _ = rand.NewChaCha8([32]byte{}).Read(want) // never fails
		r.writeAt("file", want, 0)
		r.must(r.mount.Close())
		f := r.stat("file")
		check := func(when string) {
			t.Helper()
			for _, c := range [][2]int64{{0, f.Size}, {2<<20 - 5, 10}} {
				if got, err := r.readRange(f, c[0], c[1]); err != nil || !bytes.Equal(got, want[c[0]:][:c[1]]) {
					t.Errorf("%s, the range %v has %d bytes that differ, or the error %v", when, c, len(got), err)
				}
			}
			r.wantList(ListOptions{}, "file")
		}
		check("with all nodes")
		r.must(r.nodes.Stop(0))
		check("with two nodes")

		// Without a quorum, neither cached results nor absence may be reported. The timeout only ends the wait.
		r.must(r.nodes.Stop(1))
		unopened := NewPool(r.client, nil)
		defer unopened.Close()
		for name, op := range map[string]func(context.Context) error{
			"stat":  func(ctx context.Context) error { _, err := r.pool.Stat(ctx, r.export, "file"); return err },
			"list":  func(ctx context.Context) error { _, err := r.pool.List(ctx, r.export, ListOptions{}); return err },
			"range": func(ctx context.Context) error { _, err := f.Range(ctx, 0, 1); return err },
			"open":  func(ctx context.Context) error { _, err := unopened.Stat(ctx, r.export, "file"); return err },
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			err := op(ctx)
			cancel()
			if kind := foci.KindOf(err); err == nil || kind == foci.NotFound || kind == foci.Gone || kind == foci.Corrupt {
				t.Errorf("%s without a quorum: %v", name, err)
			}
		}
		r.must(r.nodes.Start(1))
		check("after the outage")
	})
}
