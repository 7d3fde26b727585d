package bench

import (
	"context"
	"net"
	"net/netip"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
)

// LogsPerDisk estimates how many logs on one disk receive each put of [Objects]. It returns the
// number of replicas if the layout's addresses place all nodes on this machine, and 1 otherwise. It
// assumes that nodes on the same machine share a disk.
func LogsPerDisk(ctx context.Context, cl *client.Client) (int, error) {
	nodes, err := peer.Nodes(ctx, cl)
	if err != nil {
		return 0, err
	}
	own := ownAddresses()
	for i := range nodes {
		if !isLocalNode(nodes[i].Addrs, own) {
			return 1, nil
		}
	}
	return max(1, len(cl.Bucket(Bucket).Groups)), nil
}

// isLocalNode reports whether any of a node's addresses belongs to this machine. It does not
// resolve host names, so that a wrong DNS response cannot change a result.
func isLocalNode(addrs []string, own map[netip.Addr]bool) bool {
	for _, text := range addrs {
		a, err := route.ParseAddress(text)
		if err != nil {
			continue
		}
		ip, err := netip.ParseAddr(a.Host)
		if a.Host == "localhost" || err == nil && (ip.IsLoopback() || own[ip.Unmap()]) {
			return true
		}
	}
	return false
}

// ownAddresses returns the addresses of this machine's network interfaces.
func ownAddresses() map[netip.Addr]bool {
	own := map[netip.Addr]bool{}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return own // loopback addresses are still recognized
	}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own[p.Addr().Unmap()] = true
		}
	}
	return own
}
