package route

import (
	"net/netip"
	"strconv"
	"strings"
)

// Remote is a peer to contact whose route tables are not yet known. The peer's welcome message
// supplies them. Either Service is set, or Host and Port.
type Remote struct {
	Host    string // an IP without brackets, or a DNS name in lower case
	Port    uint16
	Family  Family // AnyFamily: whatever the name resolves to
	Service string // a DNS name that has SRV records
}

const servicePrefix = "srv:"

// String is the form host:port:family or srv:name.
func (r Remote) String() string {
	if r.Service != "" {
		return servicePrefix + r.Service
	}
	return r.HostPort() + ":" + strconv.Itoa(int(r.Family))
}

// HostPort returns the host:port string for dialling with package net.
func (r Remote) HostPort() string { return joinHostPort(r.Host, r.Port) }

// MarshalText is the form of a remote in JSON and TOML.
func (r Remote) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses what MarshalText gives.
func (r *Remote) UnmarshalText(t []byte) (err error) {
	*r, err = ParseRemote(string(t))
	return err
}

// DefaultPort is the port of a remote that names none.
const DefaultPort = 1025

// ParseRemote parses host, host:port or host:port:family, like node1, [fd00::17]:1025 or
// 127.0.0.1:1025:2, or srv:name for the SRV records of a name. Without a family it is that of the
// IP, or whatever the name resolves to.
func ParseRemote(s string) (Remote, error) {
	refuse := parseError("remote", s, "host, host:port or host:port:family, like 10.0.0.17:1025, or srv:name")
	if len(s) > MaxAddressText {
		return Remote{}, refuse("%d bytes long, at most %d", len(s), MaxAddressText)
	}
	// A host may be called srv: only a remote without a port is a service.
	if name, ok := strings.CutPrefix(s, servicePrefix); ok && !strings.Contains(name, ":") {
		name, err := parseName(name)
		if err != nil {
			return Remote{}, refuse("%w", err)
		}
		return Remote{Service: name}, nil
	}
	host, port, family, ok := splitHostPort(complete(s))
	if !ok {
		return Remote{}, refuse("an IPv6 address must be in brackets")
	}
	if before, _, ok := strings.Cut(family, "-"); ok && (before == "2" || before == "10") {
		return Remote{}, refuse("a remote must not specify a table")
	}
	r := Remote{}
	var err error
	if r.Port, err = parsePort(port, 1); err != nil {
		return Remote{}, refuse("%w", err)
	}
	if r.Family, err = parseFamily(family); err != nil {
		return Remote{}, refuse("%w", err)
	}
	if r.Host, err = parseHost(host, r.Family); err != nil {
		return Remote{}, refuse("%w", err)
	}
	return r, nil
}

// complete adds the port and the family to a remote that has none.
func complete(s string) string {
	host, rest := s, ""
	if end := strings.LastIndexByte(s, ']'); end >= 0 {
		host, rest = s[:end+1], s[end+1:]
	} else if i := strings.IndexByte(s, ':'); i >= 0 {
		host, rest = s[:i], s[i:]
	}
	if rest == "" {
		rest = ":" + strconv.Itoa(DefaultPort)
	}
	if strings.Count(rest, ":") == 1 {
		rest += ":" + strconv.Itoa(int(familyOf(strings.Trim(host, "[]"))))
	}
	return host + rest
}

// familyOf is the family of an IP; any for a name.
func familyOf(host string) Family {
	ip, err := netip.ParseAddr(host)
	switch {
	case err != nil:
		return AnyFamily
	case ip.Is4():
		return IPv4
	}
	return IPv6
}
