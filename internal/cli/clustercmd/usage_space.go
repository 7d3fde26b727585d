package clustercmd

import (
	"context"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
)

// trashTimeout limits how long foci usage measures the trash of the file systems.
const trashTimeout = 5 * time.Second

// spacePart is one kind of data on the disks.
type spacePart struct {
	Part    string `json:"part"`
	Bytes   int64  `json:"bytes"`
	Returns string `json:"returns"`
}

// bucketShares holds the disk space of the records that are stored like content, but that no current object uses.
type bucketShares struct{ versions, history, trash, uploads int64 }

// add converts a bucket's sizes to disk space. The counters do not say which records are shards or are compressed, so
// each kind of content is converted with the bucket's average ratio.
func (s *bucketShares) add(u client.Usage, diskBytes, trash int64) {
	history := max(0, u.ChunkBytes-u.TotalBytes()) // Chunks that only replaced objects list.
	total := u.TotalBytes() + history
	if total == 0 {
		return
	}
	share := func(bytes int64) int64 { return int64(float64(bytes) / float64(total) * float64(diskBytes)) }
	s.versions += share(u.VersionBytes)
	s.history += share(history)
	s.trash += share(min(trash, u.Bytes))
	s.uploads += share(u.UploadBytes)
}

// diskTotals sums the reports of the backends.
type diskTotals struct{ live, garbage, history, leftovers, indexes, other int64 }

func sumBackends(nodes []peer.NodeStatus) (t diskTotals) {
	used := map[uint64]int64{} // used holds each device's used space apart from Foci's logs and indexes.
	isMeasured := map[uint64]bool{}
	for _, n := range nodes {
		if n.Node == nil {
			continue
		}
		for i := range n.Node.Backends {
			b := &n.Node.Backends[i]
			t.live += int64(b.LiveBytes)
			t.garbage += int64(b.GarbageBytes - b.HistoryBytes)
			t.history += int64(b.HistoryBytes)
			t.leftovers += int64(b.LeftoverBytes)
			t.indexes += int64(b.IndexBytes)
			g := &b.Growth
			if !isMeasured[g.Device] && !g.Limited {
				isMeasured[g.Device] = true
				used[g.Device] += int64(g.Total) - int64(g.Free)
			}
			used[g.Device] -= int64(b.LogBytes)
			if b.IndexDir == "" {
				used[g.Device] -= int64(b.IndexBytes)
			}
		}
	}
	for _, bytes := range used {
		t.other += max(bytes, 0)
	}
	return t
}

// divideSpace returns parts whose sum is the used space of the disks.
func divideSpace(t diskTotals, s bucketShares) []spacePart {
	content := t.live - t.leftovers
	take := func(bytes int64) int64 { // The estimates must not exceed the live bytes, for example while a node is down.
		bytes = min(bytes, content)
		content -= bytes
		return bytes
	}
	versions, history, trash, uploads := take(s.versions), take(s.history), take(s.trash), take(s.uploads)
	return []spacePart{
		{"content", content, "when you delete objects or files"},
		{"versions", versions, "when you or a lifecycle rule delete them"},
		{"history", history + t.history, "when history expires, by default after a minute"},
		{"trash", trash, "after the file system's grace period, unless a snapshot needs it"},
		{"uploads", uploads, "minutes after a failed write; by default 8 days after an abandoned upload began"},
		{"garbage", t.garbage, "when a segment has enough of it for compaction; sooner with foci gc"},
		{"leftovers", t.leftovers, "usually within 12 days of the deletion, if all disks respond"},
		{"indexes", t.indexes, "with the records that they list"},
		{"other", t.other, "not by Foci: other programs' files and the file system's own space"},
	}
}

// spaceUsage prints what fills the disks. The arguments are the results of [client.Session.Usages] and [bucketlayout.Redundancies].
func spaceUsage(ctx context.Context, a *command.App, cl *client.Client, nodes []peer.NodeStatus, all map[string]client.Usage, redundancies map[string]bucketlayout.Redundancy) error {
	for _, n := range nodes {
		if n.Node == nil {
			a.Message("the space of node %s is not counted, because it does not respond: %s", n.Name, n.Error)
		}
	}
	limited, cancel := context.WithTimeout(ctx, trashTimeout)
	defer cancel()
	trash, err := fsadmin.TrashBytes(limited, cl)
	if err != nil {
		a.Message("some trash is counted as content: %v", err)
	}
	var shares bucketShares
	for name, u := range all {
		shares.add(u, redundancies[name].DiskBytes, trash[name])
	}
	var rows [][]string
	for _, p := range divideSpace(sumBackends(nodes), shares) {
		rows = a.List(rows, p, []string{p.Part, sizeCell(p.Bytes), p.Returns})
	}
	return a.Table("PART DISK RETURNS", rows)
}
