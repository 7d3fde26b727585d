package memnet

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"
)

// These constants set how a dial across a partition is retried before it times out.
const (
	synAttempts = 120
	synInterval = time.Second
)

var errCut = errors.New("the hosts are partitioned")

// Partition stops all traffic between two addresses a and b if cut(a, b) or cut(b, a) is true, and resumes all other
// traffic. As in TCP, a partitioned connection stays open, and delivers its data when the partition ends. The result of
// cut must never change.
func (h *Host) Partition(cut func(a, b netip.Addr) bool) {
	f := h.fabric
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut = cut
	for c := range f.conns {
		isCut := f.isCut(c)
		c.in.update(func() { c.in.isCut = isCut })
		c.out.update(func() { c.out.isCut = isCut })
	}
}

// isCut reports whether a partition separates the ends of a connection. The caller holds the lock.
func (f *fabric) isCut(c *conn) bool {
	a, b := c.local.(*net.TCPAddr).AddrPort().Addr(), c.remote.(*net.TCPAddr).AddrPort().Addr()
	return f.cut != nil && a != b && (f.cut(a, b) || f.cut(b, a))
}

// Reboot closes the host's listeners and connections, and returns a new host with the same addresses. Every later call of
// the old host fails, so the goroutines of a killed process cannot reach the network.
func (h *Host) Reboot() *Host {
	f := h.fabric
	f.mu.Lock()
	h.isDead = true
	next := &Host{fabric: f, addrs: h.addrs, listeners: map[netip.AddrPort]*listener{}, ports: h.ports}
	f.hosts[slices.Index(f.hosts, h)] = next
	listeners := slices.Collect(maps.Values(h.listeners))
	conns := slices.DeleteFunc(slices.Collect(maps.Keys(f.conns)), func(c *conn) bool { return c.host != h })
	f.mu.Unlock()
	for _, c := range conns {
		_ = c.Close() // It fails only if the connection is closed already.
	}
	for _, l := range listeners {
		_ = l.Close() // It fails only if the listener is closed already.
	}
	return next
}
