package bench

import (
	"context"
	"net"
	"net/netip"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/route"
)

// Logs returns how many logs on one disk a put of [Objects] is written to, as the
// addresses in the layout tell: one for each replica when all nodes are on this machine,
// else one. Nodes of one machine that have a disk each are not told apart.
func Logs(ctx context.Context, cl *client.Client) (int, error) {
	nodes, err := cl.Nodes(ctx)
	if err != nil {
		return 0, err
	}
	own := ownAddresses()
	for i := range nodes {
		if !here(nodes[i].Addrs, own) {
			return 1, nil
		}
	}
	return max(1, len(cl.Bucket(Bucket).Groups)), nil
}

// here reports whether one of a node's addresses is of this machine. Names are not
// resolved: a wrong answer of a name server must not change a figure.
func here(addrs []string, own map[netip.Addr]bool) bool {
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

// ownAddresses are those of this machine's interfaces.
func ownAddresses() map[netip.Addr]bool {
	own := map[netip.Addr]bool{}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return own // loopback is known without them
	}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own[p.Addr().Unmap()] = true
		}
	}
	return own
}
