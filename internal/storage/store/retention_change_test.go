package store

import (
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// lengthened has a bucket that kept no history until the given time, and keeps all history since then.
type lengthened struct {
	defaultBuckets
	bucket string
	ended  int64
}

func (l lengthened) Retentions() map[string]compaction.Retention {
	return map[string]compaction.Retention{l.bucket: forever}
}

func (l lengthened) FormerRetentions(string) []compaction.Former {
	return []compaction.Former{{Ended: l.ended}}
}

// The backend has never applied the former retention, as after a range transfer.
func TestFormerRetentionLimitsHistory(t *testing.T) {
	version := func(at int64) record.Record { return storetest.Record(record.OpPut, "k", at, make([]byte, 9000), nil) }
	first := version(1)
	var ended atomic.Int64
	o := compactOptions(vfs.NewCrashable())
	o.Buckets = func() Buckets { return lengthened{bucket: first.Name.Bucket, ended: ended.Load()} }
	b := open(t, o)
	defer func() { closeIt(t, b) }()
	for at := range int64(4) {
		stores(t, b, storetest.NewModel(), version(at+1))
	}
	for _, want := range []struct {
		ended   int64
		since   foci.Version
		records int
	}{{0, version(4).Version, 4}, {version(2).Version.Time, version(2).Version, 3}} {
		ended.Store(want.ended)
		compactNow(t, b)
		rep, _, err := b.Fetch(&wire.Fetch{ID: first.ID}, nil)
		if err != nil || rep.Since != want.since || len(rep.Entries) != want.records {
			t.Errorf("%d records since %v, %v; want %+v", len(rep.Entries), rep.Since, err, want)
		}
	}
}
