package doctor

import (
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Proxies returns the findings for the proxies that hide the addresses of a node's clients. The node need not be in the
// layout. The findings are notes, because any stranger can send a forwarding header, and must not be able to raise an alert.
func Proxies(n *peer.NodeStatus) (found []Finding) {
	for _, p := range n.Node.HidingProxies {
		addr, section := display.Text(p.Addr), display.Text(p.Section)
		why := addr + " has forwarded a request whose client is unknown; a policy that tests aws:SourceIp refuses such requests"
		found = append(found, note(ProxyUnlisted, nodeNamed(n.Name), why,
			do("if %s is your proxy, let it set X-Forwarded-For, add it to trusted_proxies under [%s] in foci.toml, and restart the node", addr, section),
			do("never list another sender, because a listed sender can claim any address")).qualified(section))
	}
	return found
}
