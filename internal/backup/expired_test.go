package backup

import (
	"bytes"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestRestoreRevivesNoExpiredHistory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := startWith(t, 1, func(_ int, cfg *node.Config) { cfg.HistoryAge, cfg.HistoryVersions, cfg.NoCompaction = -1, 1, true })
		s, dir := from.Session(client.SessionOptions{}), t.TempDir()
		sizes := map[string]int{"short": 1, "longer than a response": 1 << 20}
		for name, size := range sizes {
			if _, err := s.Put(t.Context(), key("%s", name), bytes.NewReader(nil), 0, client.PutOptions{IfAbsent: true}); err != nil {
				t.Fatal(err)
			}
			for range 6 {
				if _, err := s.Append(t.Context(), key("%s", name), bytes.NewReader(make([]byte, size)), int64(size)); err != nil {
					t.Fatal(err)
				}
			}
			put(t, s, key("%s", name), []byte("retained"))
			put(t, s, key("%s", name), []byte("current"))
		}
		if _, err := Save(t.Context(), from, dir, Options{}); err != nil {
			t.Fatal(err)
		}
		_, to := startWith(t, 1, func(_ int, cfg *node.Config) { cfg.HistoryAge = time.Hour })
		if _, err := Restore(t.Context(), to, dir, Options{}); err != nil {
			t.Fatal(err)
		}
		for name := range sizes {
			entries := 0
			for _, err := range to.Session(client.SessionOptions{}).History(t.Context(), key("%s", name)) {
				if entries++; err != nil {
					t.Fatal(err)
				}
			}
			if entries != 2 {
				t.Errorf("%s: the history has %d entries, want 2", name, entries)
			}
		}
	})
}

func TestBackupWithoutHistoryKeepsFencesAndVoids(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := startWith(t, 1, func(_ int, cfg *node.Config) { cfg.HistoryAge, cfg.NoCompaction = -1, true })
		s, ctx, dir, n := from.Session(client.SessionOptions{}), t.Context(), t.TempDir(), key("k")
		putFenced := func(token uint64) error {
			_, err := s.Put(ctx, n, bytes.NewReader(nil), 0, client.PutOptions{Fence: client.Fence{Lock: "a", Token: token}})
			return err
		}
		voided := put(t, s, n, []byte("voided")).Version
		_, err := s.Void(ctx, n, voided)
		must(t, err)
		put(t, s, n, []byte("expired"))
		must(t, putFenced(5))
		put(t, s, n, []byte("current"))
		_, err = Save(ctx, from, dir, Options{})
		must(t, err)
		_, to := startWith(t, 1, func(_ int, cfg *node.Config) { cfg.HistoryAge = time.Hour })
		_, err = Restore(ctx, to, dir, Options{})
		must(t, err)

		s = to.Session(client.SessionOptions{})
		if putFenced(4) == nil {
			t.Error("the restored object accepted a stale fencing token")
		}
		must(t, putFenced(6))
		for e, err := range s.History(ctx, n) {
			if must(t, err); e.Voids != nil && *e.Voids == voided {
				return
			}
		}
		t.Error("the restored history lacks the void")
	})
}
