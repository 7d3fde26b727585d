package node

import (
	"cmp"
	"strings"

	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// addMarkers adds the backend's bucket markers to a page of buckets, but only for the buckets that the requester may
// read. Only an administrator can read the markers directly. If there are more markers than fit in a page, addMarkers
// ends the page earlier.
func addMarkers(reply *wire.BucketsReply, b *store.Backend, may rights.Rights, m *wire.Buckets) error {
	add := func(name string, key *wire.Listed) bool {
		switch n := len(reply.Markers); {
		case reply.Next != "" && name > reply.Next:
			return false
		case n == wire.MaxBuckets:
			reply.Next = reply.Markers[n-1].Name
			return false
		}
		exists := key.ReplicaState.Exists() && key.ReplicaState.Size == 0 // A marker with content is pending.
		reply.Markers = append(reply.Markers, wire.BucketMarker{Name: name, Version: key.ReplicaState.Newest, Exists: exists})
		return true
	}
	if may.Allows(rights.Read, "") {
		return allMarkers(b, m, add)
	}
	for _, name := range may.Named() {
		if name <= m.After || !strings.HasPrefix(name, m.Prefix) || !may.Allows(rights.Read, name) {
			continue
		}
		page, err := b.List(&wire.List{Bucket: reserved.Bucket, Prefix: reserved.Marker + name, Limit: 1})
		if err != nil {
			return err
		}
		if len(page.Keys) > 0 && page.Keys[0].Key == reserved.Marker+name && !add(name, &page.Keys[0]) {
			break
		}
	}
	return nil
}

// allMarkers calls yield for the marker of each requested bucket, until yield returns false.
func allMarkers(b *store.Backend, m *wire.Buckets, yield func(string, *wire.Listed) bool) error {
	q := wire.List{Bucket: reserved.Bucket, Prefix: reserved.Marker + m.Prefix, After: reserved.Marker + m.After, Limit: wire.MaxBuckets}
	for {
		page, err := b.List(&q)
		if err != nil {
			return err
		}
		for i := range page.Keys {
			q.After = page.Keys[i].Key
			if !yield(strings.TrimPrefix(q.After, reserved.Marker), &page.Keys[i]) {
				return nil
			}
		}
		if q.After = cmp.Or(page.Until, q.After); !page.More {
			return nil
		}
	}
}

// hasLegacyVersioning returns the value of [wire.BucketsReply.HasLegacy] for an administrator.
func hasLegacyVersioning(b *store.Backend, m *wire.Buckets) (bool, error) {
	const kind = reserved.Versioning
	page, err := b.List(&wire.List{Bucket: reserved.Bucket, Prefix: kind + m.Prefix, After: kind + m.After, Limit: 1})
	return len(page.Keys) > 0, err
}
