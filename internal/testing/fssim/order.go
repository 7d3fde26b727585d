package fssim

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// slotOrder records the timestamps with which mounts have tried to write one slot.
type slotOrder struct {
	guess int64   // guess is the owner's latest guess, or 0.
	seals []int64 // seals holds the timestamp that each seal's ballot had to exceed.
}

// checkOrder requires that every seal of a slot is ordered above every guess. A real cluster behaves like the simulated
// store only under that condition; see sim.Slots.
func (s *sim) checkOrder(r *mount.Request) {
	if r.Kind != mount.Swap || !strings.HasPrefix(r.Key, fsformat.JournalPrefix) {
		return
	}
	o := &s.store.object(r.Key).order
	if r.Order.Guess != 0 {
		s.counts.GuessedSlots++
		o.guess = max(o.guess, r.Order.Guess)
	} else if slot, _ := fsformat.DecodeSlot(r.Data); slot.Seal {
		o.seals = append(o.seals, r.Order.Above.Time)
	}
	if len(o.seals) > 0 && slices.Min(o.seals) < o.guess {
		s.fail("the guess %d for %s may replace a seal above %d", o.guess, r.Key, slices.Min(o.seals))
	}
}
