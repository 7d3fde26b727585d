package sim

import (
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const twoDays = 48 * time.Hour

// beginAhead starts all clocks two days ahead in a quarter of the runs. The clocks are
// corrected one after another.
func (c *cluster) beginAhead() {
	if c.clockRand.IntN(4) != 0 {
		return
	}
	c.Ahead++
	correct := 300*time.Millisecond + time.Duration(c.clockRand.Int64N(int64(time.Second)))
	begin := func(ahead *time.Duration) {
		c.shiftClock(ahead, twoDays, correct+time.Duration(c.clockRand.Int64N(int64(300*time.Millisecond))))
	}
	for _, n := range c.nodes {
		begin(&n.ahead)
	}
	for _, cl := range c.clients {
		begin(&cl.ahead)
	}
}

// shiftClock adds shift to a clock's offset, and undoes the shift after the given duration.
func (c *cluster) shiftClock(clockOffset *time.Duration, shift, duration time.Duration) {
	*clockOffset += shift
	c.After(duration, func() {
		if !c.faultsEnded {
			*clockOffset -= shift
		}
	})
}

// slipClocks repeatedly sets the clock of one node, or of all nodes, back for a moment. During that
// moment, the nodes refuse records that they would otherwise accept.
func (c *cluster) slipClocks() {
	if c.faultsEnded {
		return
	}
	within := time.Duration(c.clockRand.Int64N(int64(200 * time.Millisecond)))
	one := c.nodes[c.clockRand.IntN(len(c.nodes))]
	all := c.clockRand.IntN(2) == 0
	for _, n := range c.nodes {
		if all || n == one {
			c.shiftClock(&n.ahead, -10*time.Minute, within)
		}
	}
	c.After(time.Duration(c.clockRand.Int64N(int64(500*time.Millisecond))), c.slipClocks)
}

// beginTimestampFaults starts forging timestamps in a third of the runs, and starts clock slips in
// another third.
func (c *cluster) beginTimestampFaults() {
	switch c.clockRand.IntN(3) {
	case 0:
		c.After(time.Duration(c.clockRand.Int64N(int64(time.Second))), c.forgeRecord)
	case 1:
		c.slipClocks()
	}
}

// forgeRecord sends a forged record with a timestamp that no owner holds, to one replica or to all.
// The record is either a repair or a remove that claims to have seen the timestamp.
func (c *cluster) forgeRecord() {
	if c.faultsEnded {
		return
	}
	defer c.After(time.Duration(c.clockRand.Int64N(int64(time.Second))), c.forgeRecord)
	at := int64(foci.MaxTime - 2)
	if c.clockRand.IntN(2) == 0 {
		at = wallStart + int64(c.Now+twoDays+twoDays)
	}
	key := c.keys[c.clockRand.IntN(len(c.keys))]
	if c.codes { // Most keys are chunks.
		key = c.keys[0]
	}
	rec := record.Record{ID: objectID(key), Name: nameOf(key)}
	rec.Version, rec.Op = foci.Version{Time: at, Nonce: c.clockRand.Uint64() | 1}, record.OpRemove
	repair := c.clockRand.IntN(2) == 0
	if repair {
		rec.Op, rec.Payload = record.OpPut, []byte("forged")
	}
	rec.Size = uint64(len(rec.Payload))
	rec.Seal()
	only := foci.Group(c.clockRand.IntN(2 * c.groups))
	for g := foci.Group(1); g <= foci.Group(c.groups); g++ {
		if only != 0 && only < foci.Group(c.groups) && only != g || c.layouts[c.epoch].owners[0][g] == noOwner {
			continue
		}
		n := c.nodes[c.layouts[c.epoch].owners[rangeOf(rec.ID)][g]]
		s := &wire.Store{Target: wire.Target{Epoch: c.epoch, Group: g}, Seen: at - 1, Repair: repair, Watermark: n.disk.watermark[rangeOf(rec.ID)], Record: rec}
		c.Lies++
		n.handle(s, func(quorum.Answer) {})
	}
}

// newClockRand returns a separate random source, so that forged records do not affect the other faults
// of a seed.
func newClockRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0x6c696172)) }
