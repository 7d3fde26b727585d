package node

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/beacon"
)

// peersFile holds the last known addresses of members, one per line, as seeds for the next start.
// Losing the file only slows that start.
const (
	peersFile = "peers"
	maxPeers  = 64 << 10 // bytes
)

// loadPeers returns the peers that the node saved during its last run. It skips unreadable entries,
// because a damaged file must not keep the node from starting.
func (n *Node) loadPeers() []route.Remote {
	path := filepath.Join(n.cfg.Dir, peersFile)
	text, err := vfs.ReadTextFile(n.nodeDir.FS(), path, maxPeers)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			n.log.Warn("cannot read the peers saved by the last run", "path", path, "err", err)
		}
		return nil
	}
	return parsePeers(text)
}

// parsePeers parses the file that savePeers writes.
func parsePeers(text []byte) []route.Remote {
	var out []route.Remote
	for line := range bytes.Lines(text) {
		r, err := route.ParseRemote(strings.TrimSpace(string(line)))
		if err == nil && r.Service == "" && len(out) < peer.MaxRemembered {
			out = append(out, r)
		}
	}
	return out
}

// savePeers writes peers to the disk for the next start.
func (n *Node) savePeers(peers []route.Remote) {
	var text []byte
	for _, r := range peers {
		text = append(append(text, r.String()...), '\n')
	}
	path := filepath.Join(n.cfg.Dir, peersFile)
	if err := vfs.WriteFile(n.nodeDir.FS(), path, text); err != nil {
		n.log.Warn("cannot save the known peers", "path", path, "err", err)
	}
}

// announce starts multicast discovery, if it is configured.
func (n *Node) announce(p *peer.Peer) error {
	if !n.cfg.Multicast.IsValid() {
		return nil
	}
	keys := n.cfg.Auth.Keys()
	if keys == nil {
		return foci.Errorf(foci.Invalid, "multicast needs a cluster key to authenticate packets: create a key with foci init, and pass it with the key setting or --key")
	}
	b, err := beacon.New(beacon.Config{
		Group: n.cfg.Multicast, Keys: func() [][32]byte { return keys.Derive(beacon.KeyLabel, time.Now()) }, Cluster: n.cfg.Cluster, Node: n.self,
		Host: p, Logger: n.log,
	})
	n.beacon = b
	return err
}

// Members returns the known members of the mesh, including this node, and for each member the node
// that reported it.
func (n *Node) Members() []peer.KnownRoute { return n.peer.Load().Known() }

// RouteCounters returns the counts of this node's routing messages.
func (n *Node) RouteCounters() peer.RouteCounters { return n.peer.Load().RouteCounters() }

// Watchers returns the number of transport clients that have subscribed to updates from this node.
func (n *Node) Watchers() int { return n.peer.Load().Watchers() }
