package mesh

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/transport/interfaces"
)

// listen binds all addresses, or none on error. An address that is not on any interface yet is not an error, provided
// that at least one other address is bound. followInterfaces binds the missing address when it appears.
func (m *Mesh) listen() error {
	m.listeners = make([]net.Listener, len(m.cfg.Listen))
	var missing error
	bound := 0
	for i, l := range m.cfg.Listen {
		ln, err := m.bind(l)
		switch {
		case err == nil:
			m.listeners[i] = ln
			bound++
			continue
		case interfaces.Lacks(err):
			missing = err
			continue
		}
		m.closeListeners() // nothing was served on them
		return err
	}
	if bound == 0 && missing != nil {
		return missing
	}
	for i, ln := range m.listeners {
		if ln == nil {
			m.log.Warn("no interface has this address; the node will listen on it when it appears", "addr", m.cfg.Listen[i].Addr, "table", m.cfg.Listen[i].Table)
			continue
		}
		m.tasks.Go(func() { m.acceptAll(ln, m.cfg.Listen[i].Table) })
	}
	return nil
}

// bind opens one listener.
func (m *Mesh) bind(l Listener) (net.Listener, error) {
	ln, err := m.cfg.Network.Listen(m.ctx, l.network(), l.Addr)
	if err != nil {
		return nil, &foci.Error{
			Kind: foci.Invalid, Op: "listen", Where: l.Addr, Msg: "cannot bind the address", Err: err,
			Fix: "specify an address of this host and a free port",
		}
	}
	if err := m.checkExposed(ln.Addr()); err != nil {
		_ = ln.Close() // nothing was served on it
		return nil, err
	}
	return ln, nil
}

func (m *Mesh) closeListeners() {
	for _, ln := range m.listeners {
		if ln != nil {
			_ = ln.Close() // accepted channels stay open
		}
	}
}

// network returns the network that restricts the listener to its address
// family. With plain "tcp", 0.0.0.0 would also accept IPv6.
func (l Listener) network() string {
	ap, err := netip.ParseAddrPort(l.Addr)
	switch {
	case err != nil: // a host name
		return "tcp"
	case ap.Addr().Is4():
		return "tcp4"
	}
	return "tcp6"
}

// checkExposed fails if authentication is off and other machines can reach addr. It checks the bound
// address, not the advertised address.
func (m *Mesh) checkExposed(addr net.Addr) error {
	if m.cfg.Auth != nil || m.cfg.Insecure {
		return nil
	}
	if tcp, is := addr.(*net.TCPAddr); is && tcp.IP.IsLoopback() {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Op: "listen", Where: addr.String(), Msg: "any process that can reach this address could read and write all data: it is not a loopback address, and neither a cluster key nor TLS is configured",
		Fix: "set key or [tls] in foci.toml (foci init creates the files), or set --insecure",
	}
}

// acceptAll accepts connections until the listener is closed. It backs off
// after an error, such as running out of file descriptors.
func (m *Mesh) acceptAll(ln net.Listener, table foci.Table) {
	failures := 0
	for {
		conn, err := ln.Accept()
		switch {
		case err == nil:
			failures = 0
			// Register the connection before starting its goroutine. Goroutines start in
			// any order, and an older connection must not evict a newer one.
			leave := m.handshakes.Enter(conn)
			m.tasks.Go(func() { m.accept(conn, table, leave) })
			continue
		case errors.Is(err, net.ErrClosed):
			return
		}
		failures++
		m.log.Warn("cannot accept a connection", "addr", ln.Addr(), "err", err)
		if !wait.For(m.ctx, link.Backoff(failures, 5*time.Millisecond, time.Second, 0.5)) {
			return
		}
	}
}
