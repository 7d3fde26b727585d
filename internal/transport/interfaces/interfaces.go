// Package interfaces reports whether this host has an IP address, and watches
// for network interfaces being added, removed, or brought up or down.
//
// The package has no state. [Watch] runs on its caller's goroutine.
package interfaces

import (
	"errors"
	"net"
	"net/netip"

	"github.com/foci-store/foci/internal/base/errno"
)

// Lacks reports whether err means that an address could not be bound because this host does not have
// that address.
func Lacks(err error) bool { return errors.Is(err, errno.AddressNotLocal) }

// Has reports whether a listener can be bound to an address now. It asks the kernel, which
// also knows virtual addresses that no interface lists.
func Has(ip netip.Addr) bool {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	if err != nil {
		return !Lacks(err)
	}
	_ = conn.Close() // nothing was sent
	return true
}
