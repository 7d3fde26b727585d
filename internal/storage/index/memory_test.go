package index

import (
	"log/slog"
	"testing"

	"github.com/foci-store/foci/internal/storage/vfs"
)

func TestIndexesOfADiskShareMemory(t *testing.T) {
	o := &Options{FS: vfs.NewCrashable(), MemTableBytes: 100, Memory: new(Memory), Logger: slog.Default()}
	defer o.Memory.Join(1 << 20)()
	leave := o.Memory.Join(1 << 20)
	x, y := newIndex(o), newIndex(o)
	first, second := cacheOf(x.memory, 1), cacheOf(y.memory, 1)
	defer first.Unref()
	defer second.Unref()
	if first != second {
		t.Error("each index has its own cache")
	}
	y.ids.maxBytes = 3000
	if !x.ids.reserve(1000) || y.ids.reserve(1000) {
		t.Error("the filters do not share their limit")
	}
	x.active.bytes = 60
	wasFull := x.isTableFull()
	leave()
	if !wasFull || x.isTableFull() {
		t.Error("the size of a table does not follow the number of indexes")
	}
}
