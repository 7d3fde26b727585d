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
