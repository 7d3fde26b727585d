package route

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
)

// Family is an address family, with the same numeric values as on Linux.
type Family uint8

// The address families. AnyFamily is valid only for remotes, and means any family that the host
// name resolves to.
const (
	AnyFamily Family = 0
	IPv4      Family = 2
	IPv6      Family = 10
)

// Network returns the network name for package net, such as "tcp4".
func (f Family) Network() string {
	switch f {
	case IPv4:
		return "tcp4"
	case IPv6:
		return "tcp6"
	default:
		return "tcp"
	}
}

// MaxAddressText is the maximum length of an address in bytes. It allows for a 253-byte DNS name, a
// port, a family and a table, with room to spare.
const MaxAddressText = 300

// Address is a network address of a node. Every process that uses the address's route table can
// reach the node there.
type Address struct {
	Host   string // an IP without brackets, or a DNS name in lower case
	Port   uint16
	Family Family
	Table  foci.Table
}

// String returns the address as host:port:family-table, with IPv6 hosts in brackets.
func (a Address) String() string {
	return a.HostPort() + ":" + strconv.Itoa(int(a.Family)) + "-" + strconv.Itoa(int(a.Table))
}

// HostPort returns the host:port string for dialling with package net.
func (a Address) HostPort() string { return joinHostPort(a.Host, a.Port) }

// AddressOf returns the address in table 0 for an IP and port.
func AddressOf(at netip.AddrPort) Address {
	a := Address{Host: at.Addr().Unmap().String(), Port: at.Port(), Family: IPv4}
	if at.Addr().Unmap().Is6() {
		a.Family = IPv6
	}
	return a
}

// Remote returns the address without its route table.
func (a Address) Remote() Remote { return Remote{Host: a.Host, Port: a.Port, Family: a.Family} }

// MarshalText encodes the address as text, for JSON and TOML.
func (a Address) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText parses the output of MarshalText.
func (a *Address) UnmarshalText(t []byte) (err error) {
	*a, err = ParseAddress(string(t))
	return err
}

// ParseAddress parses host:port:family-table, like 10.0.0.17:1025:2-0 or [fd00::17]:1025:10-2. The
// host is an IP address of that family, or a DNS name that resolves to such an address. Other
// processes dial the address, so the host must not be the unspecified address or have a zone.
//
// The table defaults to 0. Without a table, the family may also be omitted; it is then IPv6 for an IPv6
// address, and IPv4 for any other host.
func ParseAddress(s string) (Address, error) {
	refuse := parseError("address", s, "host:port or host:port:family-table, like 10.0.0.17:1025:2-0")
	if len(s) > MaxAddressText {
		return Address{}, refuse("the text has %d bytes, but the limit is %d", len(s), MaxAddressText)
	}
	host, port, rest, ok := splitHostPort(s)
	if !ok {
		if host, port, _, ok = splitHostPort(s + ":"); !ok {
			return Address{}, refuse("the host or the port is missing")
		}
		rest = strconv.Itoa(int(cmp.Or(familyOf(host), IPv4)))
	}
	family, table, ok := strings.Cut(rest, "-")
	if !ok {
		table = "0"
	}
	a := Address{}
	var err error
	if a.Port, err = parsePort(port, 1); err != nil {
		return Address{}, refuse("%w", err)
	}
	if a.Family, err = parseFamily(family); err != nil {
		return Address{}, refuse("%w", err)
	}
	if a.Family == AnyFamily {
		return Address{}, refuse("family 0 is for remotes only, want 2 or 10")
	}
	n, err := parseNumber(table, foci.MaxTable-1)
	if err != nil {
		return Address{}, refuse("table %w", err)
	}
	a.Table = foci.Table(n)
	if a.Host, err = parseHost(host, a.Family); err != nil {
		return Address{}, refuse("%w", err)
	}
	if ip, err := netip.ParseAddr(a.Host); err == nil && (ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "") {
		return Address{}, refuse("other processes cannot dial this host; use listen to set a local bind address")
	}
	return a, nil
}

// parseError returns a constructor for parse errors that quote the text and state the expected
// form.
func parseError(what, text, want string) func(format string, args ...any) error {
	return func(format string, args ...any) error {
		cause := foci.Errorf(foci.Invalid, format, args...)
		return &foci.Error{Kind: foci.Invalid, Where: what + " " + strconv.Quote(foci.Clip(text)), Msg: cause.Error(), Fix: "want " + want}
	}
}

// Bind pairs the address that a node advertises with the address that it listens on. The two differ
// behind NAT, with virtual IPs and in containers.
type Bind struct {
	Addr   Address
	Listen netip.AddrPort // Listen is the local address. If it is zero, the node listens on Addr.
}

// ParseBind parses the advertised address addr. If listen is not empty, it is the IP:port to listen
// on instead of addr. With port 0, the system chooses the port.
func ParseBind(addr, listen string) (Bind, error) {
	a, err := ParseAddress(addr)
	if err != nil {
		return Bind{}, err
	}
	b := Bind{Addr: a}
	if listen == "" {
		return b, nil
	}
	refuse := parseError("listen", listen, "IP:port, like 0.0.0.0:11025")
	host, port, rest, ok := splitHostPort(listen + ":")
	if !ok || rest != "" {
		return Bind{}, refuse("the text is not an IP address followed by a port")
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return Bind{}, refuse("host %q is not an IP", foci.Clip(host))
	}
	if ip.Is4() != (a.Family == IPv4) || ip.Is4In6() {
		return Bind{}, refuse("the IP address is not of family %d, which the advertised address uses", a.Family)
	}
	p, err := parsePort(port, 0)
	if err != nil {
		return Bind{}, refuse("%w", err)
	}
	b.Listen = netip.AddrPortFrom(ip, p)
	return b, nil
}

// ListenOn returns the host:port string for listening with package net.
func (b Bind) ListenOn() string {
	if b.Listen.IsValid() {
		return b.Listen.String()
	}
	return b.Addr.HostPort()
}

// CheckAddrs fails if a node has too many addresses or a duplicate address.
func CheckAddrs(addrs []Address) error {
	if len(addrs) > foci.MaxAddrs {
		return foci.Errorf(foci.TooLarge, "%d addresses, a node has at most %d", len(addrs), foci.MaxAddrs)
	}
	for i, a := range addrs {
		for _, b := range addrs[:i] {
			if a == b {
				return foci.Errorf(foci.Invalid, "address %v is listed twice", a)
			}
		}
	}
	return nil
}
