package mesh

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/transport/stream"
)

// pickShared picks a channel for a class that uses several route tables in
// parallel. It chooses the table where the request would finish first, then
// that table's least busy channel. It skips the table of the channel given in the avoid argument, because
// that whole network may have stalled. It returns nil if no other table has a channel.
func (l *Link) pickShared(class foci.Class, lanes []path.Lane, list []*stream.Client, avoid link.Conn) *stream.Client {
	var loads [foci.MaxAddrs]int
	var best [foci.MaxAddrs]*stream.Client
	load := loads[:len(lanes)]
	avoided := -1
	for _, ch := range list {
		for i := range lanes {
			if lanes[i].Table != ch.Peer.Table {
				continue
			}
			n, _ := ch.Load()
			load[i] += int(n)
			if ch.ID == avoid {
				avoided = i
			}
			if best[i] == nil || cost(ch.Load()) < cost(best[i].Load()) {
				best[i] = ch
			}
		}
	}
	for i := range load {
		if best[i] == nil || i == avoided {
			load[i] = -1
		}
	}
	i := path.Pick(lanes, load, l.turn.Add(1))
	if i < 0 {
		return nil
	}
	if isBusy(class, best[i]) && len(list) < l.mesh.cfg.Channels[class] {
		l.addChannel(class)
	}
	return best[i]
}
