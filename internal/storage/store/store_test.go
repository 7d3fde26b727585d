package store

import (
	"io"
	"log/slog"
	"testing"

	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func testOptions(fs vfs.FS) Options {
	// A wrapped file system injects faults. The small cache holds no block, so every lookup meets those faults.
	cache := int64(64 << 10)
	if _, isPlain := fs.(*vfs.Crashable); isPlain || fs == nil {
		cache = 4 * mib
	}
	return Options{
		FS: fs, Dir: "/backend", Cluster: "test", Now: func() int64 { return storetest.Now },
		NoCompaction: true, SegmentBytes: 64 << 10, MemTableBytes: 64 << 10, CacheBytes: cache,
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	}
}

func open(t testing.TB, o Options) *Backend {
	t.Helper()
	b, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestConformanceInMemory(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(t testing.TB) storetest.Store { return open(t, testOptions(vfs.NewCrashable())) })
}

func TestConformanceOnDisk(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	storetest.Run(t, func(t testing.TB) storetest.Store {
		o := testOptions(nil)
		o.Dir = t.TempDir()
		return open(t, o)
	})
}
