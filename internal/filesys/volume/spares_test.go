package volume

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSpareBlocksAreDistinctAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &Volume{ctx: t.Context(), spares: spareBlocks{ready: make(chan []byte)}}
		v.super.StripeSize = 64 << 10
		var blocks [][]byte
		for i := range byte(20) {
			data := v.newBlock(1 << 20)
			if len(data) != 0 || cap(data) != int(v.super.StripeSize) {
				t.Fatalf("a block has the length %d and the capacity %d", len(data), cap(data))
			}
			blocks = append(blocks, append(data, i))
			synctest.Wait()
			if n := v.spares.count.Load(); n > 1 {
				t.Fatalf("one writer has %d spare blocks", n)
			}
		}
		for i, data := range blocks {
			if int(data[0]) != i {
				t.Errorf("block %d shares its memory with block %d", i, data[0])
			}
		}
		time.Sleep(spareLife)
		synctest.Wait()
		if n := v.spares.count.Load(); n != 0 {
			t.Errorf("an idle volume has %d spare blocks", n)
		}
	})
}

func TestSpareBlocksAreLimited(t *testing.T) {
	const stripe = 64 << 10
	for maxDirty, limit := range map[int64]int64{3 * stripe: 0, 16 * stripe: 4, 1 << 40: maxSpares} {
		synctest.Test(t, func(t *testing.T) {
			v := &Volume{ctx: t.Context()} // Without a channel, no writer gets a spare block.
			v.super.StripeSize = stripe
			for range 20 {
				v.newBlock(maxDirty)
			}
			if n := v.spares.count.Load(); n != limit {
				t.Errorf("a dirty limit of %d bytes allows %d spare blocks, want %d", maxDirty, n, limit)
			}
		})
	}
}
