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
	Family  Family // AnyFamily means any family that the name resolves to
	Service string // a DNS name that has SRV records
}

const servicePrefix = "srv:"

// String returns the remote as host:port:family or srv:name.
func (r Remote) String() string {
	if r.Service != "" {
		return servicePrefix + r.Service
	}
	return r.HostPort() + ":" + strconv.Itoa(int(r.Family))
}

// HostPort returns the host:port string for dialling with package net.
func (r Remote) HostPort() string { return joinHostPort(r.Host, r.Port) }

// MarshalText encodes the remote as text, for JSON and TOML.
func (r Remote) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the output of MarshalText.
func (r *Remote) UnmarshalText(t []byte) (err error) {
	*r, err = ParseRemote(string(t))
	return err
}

// DefaultPort is the port that is used if a remote does not specify one.
const DefaultPort = 1025

// ParseRemote parses host, host:port or host:port:family, for example node1, [fd00::17]:1025 or
// 127.0.0.1:1025:2. It also parses srv:name, which refers to the SRV records of a name. The family
// defaults to the family of the IP address, or to [AnyFamily] for a host name.
func ParseRemote(s string) (Remote, error) {
	refuse := parseError("remote", s, "host, host:port or host:port:family, like 10.0.0.17:1025, or srv:name")
	if len(s) > MaxAddressText {
		return Remote{}, refuse("the text has %d bytes, but the limit is %d", len(s), MaxAddressText)
	}
	// A host may be named "srv", so the prefix denotes a service only if no port follows.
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

// complete adds the default port and family to a remote's text if they are missing.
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

// familyOf returns the family of an IP address, or AnyFamily for a host name.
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
