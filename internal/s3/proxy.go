package s3

import "net/netip"

// clientAddr returns the address of the client. The address is invalid if it is unknown.
func (c *call) clientAddr() netip.Addr {
	peer, _ := netip.ParseAddrPort(c.sent.RemoteAddr)
	return peer.Addr().Unmap().WithZone("")
}

// secure reports whether the client sent the request over TLS.
func (c *call) secure() bool { return c.sent.TLS != nil }
