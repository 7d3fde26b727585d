package invite

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/transport/network"
)

const (
	dialTimeout     = 5 * time.Second
	exchangeTimeout = 30 * time.Second
)

func hostPort(r route.Remote) string { return net.JoinHostPort(r.Host, strconv.Itoa(int(r.Port))) }

// RedeemAt connects to a node, and calls [Secret.Redeem].
func (s Secret) RedeemAt(ctx context.Context, n network.Network, node route.Remote) (*Admission, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	conn, err := network.DialWithin(n, dialTimeout)(ctx, "tcp", hostPort(node))
	if err != nil {
		return nil, &foci.Error{Kind: foci.Unreachable, Msg: "no connection", Err: err, Fix: "check the address, and open its port in the firewall"}
	}
	defer conn.Close()
	return s.Redeem(ctx, conn)
}

// LocalHost returns the IP address from which this machine reaches a node, or "". It sends nothing to the node.
func LocalHost(n network.Network, node route.Remote) string {
	conn, err := network.OrOS(n).Dial(context.Background(), "udp", hostPort(node))
	if err != nil {
		return ""
	}
	defer conn.Close()
	return netip.MustParseAddrPort(conn.LocalAddr().String()).Addr().WithZone("").String()
}
