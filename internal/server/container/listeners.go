package container

import (
	"cmp"
	"net"

	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/server/settings"
)

// This file chooses and remembers the addresses of S3 and the console for foci serve DISK. By default, both listen on all
// of the node's addresses. The node remembers those addresses, so it must also remember the flags that limit them.

// rememberedListeners holds the values of --s3 and --console. An empty field stands for the default.
type rememberedListeners struct {
	S3      string `json:"s3,omitempty"`
	Console string `json:"console,omitempty"`
}

// or fills the empty fields from other values.
func (l rememberedListeners) or(other rememberedListeners) rememberedListeners {
	return rememberedListeners{cmp.Or(l.S3, other.S3), cmp.Or(l.Console, other.Console)}
}

// listenersOf returns the values that the operator's settings give.
func (e *environment) listenersOf(given *settings.Node) rememberedListeners {
	l := rememberedListeners{given.S3.Listen, given.Console.Listen}
	switch {
	case !e.hasFlags: // A container gets its settings at each start.
		return rememberedListeners{}
	case e.isListInFile: // If the file leaves a listener off, a start without the file must not open it on the network.
		return l.or(rememberedListeners{"127.0.0.1:9000", "127.0.0.1:9001"})
	}
	return l
}

// listeners returns the values for this start and the next one. A node that has only loopback keeps just the port of a
// remembered address on the network, so that --addr 127.0.0.1 closes everything.
func (m *machine) listeners() rememberedListeners {
	former := m.formerListeners
	for _, listen := range []*string{&former.S3, &former.Console} {
		if _, port, _ := net.SplitHostPort(*listen); settings.IsExposed(*listen) && m.loopbackHost() != "" {
			*listen = ":" + port
		}
	}
	return m.givenListeners.or(former)
}

// HasDefaultListeners reports for S3 and for the console whether foci serve DISK has neither a given nor a remembered address.
func (n *Node) HasDefaultListeners() (s3, console bool) {
	m := n.machine
	if m == nil || !m.env.hasFlags || m.env.confirm != nil { // The command foci survive opens no listener.
		return false, false
	}
	l := m.listeners()
	return l.S3 == "", l.Console == ""
}

// listenAddress returns the address of a listener for which this start has no setting.
func (m *machine) listenAddress(remembered, defaultPort string) string {
	host, port, _ := net.SplitHostPort(remembered) // The value is valid or empty.
	// The empty host stands for loopback and the node's addresses, but for all addresses if the node has only loopback.
	return net.JoinHostPort(cmp.Or(host, m.loopbackHost()), cmp.Or(port, defaultPort))
}

// loopbackHost returns the host of the node's first address if that is a loopback address, and otherwise "".
func (m *machine) loopbackHost() string {
	first := m.env.addresses[0]
	if own, err := route.ParseAddress(first.Addr); err == nil && isLoopback(own.Host) && !first.IsWildcard {
		return own.Host
	}
	return ""
}
