package node

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

func TestPolledRecordsServeOnlyTheSameContent(t *testing.T) {
	stored := record.ReplicaState{Base: foci.Version{Time: 1}, Count: 1}
	replaced, appended, other := stored, stored, stored
	replaced.Base.Time, appended.Count, other.Sum[0] = 2, 2, 1
	for name, c := range map[string]struct {
		bucket  string
		size    int
		replica record.ReplicaState
		isFound bool
	}{
		"the same content":   {reserved.Bucket, 1, stored, true},
		"a newer version":    {reserved.Bucket, 1, replaced, false},
		"another hash":       {reserved.Bucket, 1, other, false},
		"an append":          {reserved.Bucket, 1, appended, false},
		"an empty replica":   {reserved.Bucket, 1, record.ReplicaState{}, false},
		"a large record":     {reserved.Bucket, maxPolledRecord + 1, stored, false},
		"an ordinary bucket": {"photos", 1, stored, false},
	} {
		var cache polledRecords
		rec := &record.Record{Entry: record.Entry{Version: stored.Base}, Name: foci.Name{Bucket: c.bucket, Key: "k"}, Payload: make([]byte, c.size)}
		cache.add(polledKey{}, &stored, rec)
		for range 2 {
			rec.Payload[0] = 1 // The memory of a request is reused.
			_, found := cache.find(polledKey{}, func(foci.ID) (record.ReplicaState, error) { return c.replica, nil })
			if (found != nil) != c.isFound || found != nil && found.Payload[0] != 0 {
				t.Fatalf("%s: found %+v", name, found)
			}
			if found != nil {
				rec = found
			}
		}
	}
}
