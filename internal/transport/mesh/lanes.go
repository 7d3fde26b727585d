package mesh

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/transport/stream"
)

// pickShared picks a channel for a class that uses several route tables in
// parallel. It chooses the table where the request would finish first, then
// that table's least busy channel. It never picks the channel given in the avoid argument, and
// returns nil if these tables have no other channel.
func (l *Link) pickShared(class foci.Class, lanes []path.Lane, list []*stream.Client, avoid link.Conn) *stream.Client {
	var loads [foci.MaxAddrs]int
	var best [foci.MaxAddrs]*stream.Client
	load := loads[:len(lanes)]
	for i := range load {
		load[i] = -1
	}
	for _, ch := range list {
		for i := range lanes {
			if lanes[i].Table != ch.Peer.Table {
				continue
			}
			n, _ := ch.Load()
			if load[i] = max(load[i], 0) + int(n); ch.ID != avoid && (best[i] == nil || cost(ch.Load()) < cost(best[i].Load())) {
				best[i] = ch
			}
		}
	}
	for i := range load {
		if best[i] == nil {
			load[i] = -1
		}
	}
	i := path.Pick(lanes, load, l.turn.Add(1))
	if i < 0 {
		return nil
	}
	if n, b := best[i].Load(); (n >= busyRequests || b >= busyBytes) && len(list) < l.mesh.cfg.Channels[class] {
		l.addChannel(class)
	}
	return best[i]
}
