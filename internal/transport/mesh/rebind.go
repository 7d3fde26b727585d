package mesh

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/foci-store/foci/internal/transport/interfaces"
)

// bindsInterface reports whether any listener is bound to an address that can disappear
// with its interface. Loopback and unspecified addresses cannot.
func (m *Mesh) bindsInterface() bool {
	return slices.ContainsFunc(m.cfg.Listen, func(l Listener) bool { return l.ip().IsValid() })
}

// ip returns the listener's IP address. It returns the zero Addr for a host
// name, a loopback address or the unspecified address.
func (l Listener) ip() netip.Addr {
	ap, err := netip.ParseAddrPort(l.Addr)
	if err != nil || ap.Addr().IsLoopback() || ap.Addr().IsUnspecified() {
		return netip.Addr{}
	}
	return ap.Addr()
}

// followInterfaces closes a listener when its interface disappears, and reopens the listener when the
// interface returns.
func (m *Mesh) followInterfaces() {
	open := make([]bool, len(m.cfg.Listen))
	for i := range open {
		open[i] = true // initially all addresses are advertised
	}
	var lastErr error
	err := interfaces.Watch(m.ctx, func() bool {
		failed := m.rebind(func(l Listener) bool { return !l.ip().IsValid() || interfaces.Has(l.ip()) })
		if now := m.listening(); !slices.Equal(now, open) {
			if open = now; m.cfg.Observer != nil {
				m.cfg.Observer.OnListen(slices.Clone(open))
			}
		}
		if failed != nil && lastErr == nil {
			m.log.Warn("an address is available again but cannot be bound; retrying every second", "err", failed)
		}
		lastErr = failed
		return failed == nil
	})
	if err != nil {
		m.log.Warn("cannot watch this host's network interfaces; restart the node after they change", "err", err)
	}
}

// listening reports, for each address in Config.Listen, whether its listener is open.
func (m *Mesh) listening() []bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	open := make([]bool, len(m.listeners))
	for i, ln := range m.listeners {
		open[i] = ln != nil
	}
	return open
}

// rebind opens the listeners whose address exists on an interface, and closes the others. It returns
// the errors of the listeners that could not be opened.
func (m *Mesh) rebind(has func(Listener) bool) (failed error) {
	for i, is := range m.listening() {
		l := m.cfg.Listen[i]
		switch there := has(l); {
		case there && !is:
			failed = errors.Join(failed, m.listenAgain(i, l))
		case is && !there:
			m.log.Warn("the network interface of a listen address has disappeared", "addr", l.Addr, "table", l.Table)
			m.mu.Lock()
			_ = m.listeners[i].Close() // accepted channels stay open, because the interface may return soon
			m.listeners[i] = nil
			m.mu.Unlock()
		}
	}
	return failed
}

// listenAgain opens the listener of an address that has come back.
func (m *Mesh) listenAgain(i int, l Listener) error {
	ln, err := m.bind(l)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		_ = ln.Close() // nothing was served on it
		return nil
	}
	m.listeners[i] = ln
	m.tasks.Go(func() { m.acceptAll(ln, l.Table) })
	m.log.Info("listening again on an address whose interface has returned", "addr", l.Addr, "table", l.Table)
	return nil
}
