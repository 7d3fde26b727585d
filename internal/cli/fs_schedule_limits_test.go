package cli_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func (h *home) setTTL(ttl time.Duration) {
	super, err := fsformat.DecodeSuperblock(h.get(fsformat.SuperKey))
	h.must(err)
	super.TTL = ttl
	h.put(fsformat.SuperKey, super.Encode())
}

const deadSession = fsformat.MaxSession - 1

// putDeadSession stores a session that a snapshot has to recover.
func (h *home) putDeadSession(slots ...fsformat.Slot) {
	h.put(deadSession.Key(), (&fsformat.Session{State: fsformat.Dead, First: 1}).Encode())
	for i, s := range slots {
		h.put(deadSession.SlotKey(uint64(i+1)), s.Encode())
	}
}

func TestSchedulerRefusesOddObjects(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for _, c := range []struct {
		name, want string
		store      func(*home)
	}{
		{"tiny TTL", "lease TTL", func(h *home) { h.setTTL(1) }},
		{"huge TTL", "lease TTL", func(h *home) { h.setTTL(math.MaxInt64) }},
		{"huge superblock", "too large", func(h *home) { h.put(fsformat.SuperKey, make([]byte, 1<<20)) }},
		{"huge catalog", "too large", func(h *home) { h.put(fsformat.CatalogKey, make([]byte, 9<<20)) }},
		{"huge session", "too large", func(h *home) { h.put(deadSession.Key(), make([]byte, 9<<20)) }},
		{"long catalog", "malformed", func(h *home) {
			h.editCatalog(func(c *fsformat.Catalog) {
				for ; c.Generation < 5000; c.Generation++ {
					c.Snapshots = append(c.Snapshots, fsformat.Snapshot{Generation: c.Generation})
				}
			})
		}},
		{"journal that expands in memory", "too much memory", func(h *home) {
			h.putDeadSession(fsformat.Slot{Changes: slices.Repeat([]fsformat.PageChange{{Page: fsformat.Root.Page()}}, 300_000)})
		}},
		{"journal with countless rows for one page", "too much CPU time", func(h *home) {
			change := fsformat.PageChange{Page: fsformat.Ino(1 << 20).Page(), Created: true}
			for i := range 100_000 {
				change.Rows = append(change.Rows, fsformat.Row{Key: fmt.Sprintf("%s%06d", change.Page.Ino(0).RowKey(fsformat.XattrRow), i), Value: "="})
			}
			h.putDeadSession(fsformat.Slot{Changes: []fsformat.PageChange{change}})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				h := openHome(t)
				h.must(h.Close())
				setRareSchedule(t)
				c.store(h)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := h.scheduler.Check(ctx, "home"); err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("the check returned %v, want an error with %q", err, c.want)
				}
			})
		})
	}
}

func TestSchedulerRecoversADeadMount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		h := openHome(t)
		setRareSchedule(t)
		h.putDeadSession(fsformat.Slot{Changes: []fsformat.PageChange{{Page: fsformat.Ino(1 << 20).Page(), Created: true}}})
		h.must(h.scheduler.Check(t.Context(), "home"))
		if list, err := h.Snapshots(); err != nil || len(list) != 1 {
			t.Errorf("the snapshots are %v, %v; want one", list, err)
		}
	})
}
