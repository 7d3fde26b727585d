package topology

import (
	"cmp"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Capacity describes an automatic cluster to package capacity. The buckets may be nil.
func Capacity(l *layout.Snapshot, nodes []peer.NodeStatus, buckets map[string]bucketlayout.Redundancy) *capacity.Cluster {
	c := &capacity.Cluster{Layout: l, Places: KnownPlaces(l, nodes), Disks: map[foci.BackendID]capacity.Disk{}}
	reports, devices := ReportsByID(ByDisk(true, nodes)), layout.JoinDisks(DevicesOf(nodes))
	sharers, stored := map[Volume]float64{}, map[Volume]float64{}
	for _, r := range reports {
		sharers[VolumeOf(r)]++
		stored[VolumeOf(r)] += float64(r.LogBytes)
	}
	for id, r := range reports {
		if v := VolumeOf(r); r.Growth.Total > 0 {
			c.Disks[id] = capacity.Disk{Free: float64(r.Growth.Free) / sharers[v], Stored: stored[v] / sharers[v], Device: r.Growth.Device, Hardware: devices[id]}
		}
	}
	// A conversion needs only the backends that own ranges. Balancing adds and removes backends, so a node's report may lack
	// a backend of the layout. The report of the backend's disk is used then.
	ofBackends := ReportsByID(nodes)
	for i := range l.Backends {
		b := &l.Backends[i]
		r := cmp.Or(ofBackends[b.ID], ofBackends[b.DiskID()])
		if len(b.Points) > 0 && (r == nil || r.Disk != "" || r.NotReady != "" || r.ReadOnly != "") {
			c.Outage = fmt.Sprintf("disk %s of node %s", b.DiskID().Short(), l.NodeName(b.Node))
		}
	}
	if buckets != nil {
		c.Buckets = make(map[string]capacity.Content, len(buckets))
	}
	for name, r := range buckets {
		c.Buckets[name] = contentOf(&r)
	}
	return c
}

// contentOf derives the size of a coded bucket's small objects from its size on disk.
func contentOf(r *bucketlayout.Redundancy) capacity.Content {
	c := capacity.Content{Bytes: float64(r.ContentBytes - r.SavedBytes)}
	if code, err := record.ParseCode(r.Code); err == nil {
		shard := 1 / float64(code.Data)
		c.Small = min(c.Bytes, max(0, (float64(r.DiskBytes)/float64(code.Shards())-shard*c.Bytes)/(1-shard)))
	}
	return c
}
