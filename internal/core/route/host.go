package route

import (
	"net/netip"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
)

// splitHostPort splits host:port:rest or [host]:port:rest into its parts.
func splitHostPort(s string) (host, port, rest string, ok bool) {
	if inner, found := strings.CutPrefix(s, "["); found {
		host, s, ok = strings.Cut(inner, "]:")
		if !ok || strings.IndexByte(host, ':') < 0 {
			return "", "", "", false // only IPv6 addresses may be in brackets
		}
	} else if host, s, ok = strings.Cut(s, ":"); !ok {
		return "", "", "", false
	}
	port, rest, ok = strings.Cut(s, ":")
	return host, port, rest, ok
}

func joinHostPort(host string, port uint16) string {
	if strings.IndexByte(host, ':') >= 0 {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(int(port))
}

// parseNumber parses a decimal number without sign or leading zeros, so that each number has
// exactly one text form.
func parseNumber(s string, limit int) (int, error) {
	if s == "" || len(s) > 6 || s[0] == '0' && s != "0" {
		return 0, foci.Errorf(foci.Invalid, "%q is not a number from 0 to %d", foci.Clip(s), limit)
	}
	n := 0
	for _, c := range []byte(s) {
		if c < '0' || c > '9' {
			return 0, foci.Errorf(foci.Invalid, "%q is not a number from 0 to %d", foci.Clip(s), limit)
		}
		n = n*10 + int(c-'0')
	}
	if n > limit {
		return 0, foci.Errorf(foci.Invalid, "%d is above %d", n, limit)
	}
	return n, nil
}

func parsePort(s string, least int) (uint16, error) {
	n, err := parseNumber(s, 65535)
	if err == nil && n < least {
		err = foci.Errorf(foci.Invalid, "%d is below %d", n, least)
	}
	if err != nil {
		return 0, foci.Errorf(foci.Invalid, "port %w", err)
	}
	return uint16(n), nil
}

func parseFamily(s string) (Family, error) {
	switch s {
	case "0":
		return AnyFamily, nil
	case "2":
		return IPv4, nil
	case "10":
		return IPv6, nil
	}
	return 0, foci.Errorf(foci.Invalid, "family %q: want 2 for IPv4 or 10 for IPv6", foci.Clip(s))
}

// parseHost returns the canonical form of an IP address or DNS name.
func parseHost(s string, f Family) (string, error) {
	ip, err := netip.ParseAddr(s)
	if err != nil {
		return parseName(s)
	}
	switch {
	case ip.Is4In6():
		return "", foci.Errorf(foci.Invalid, "host %s is IPv4-mapped IPv6: write %s with family 2", ip, ip.Unmap())
	case ip.Is4() && f == IPv6, ip.Is6() && f == IPv4:
		return "", foci.Errorf(foci.Invalid, "host %s is not of family %d", ip, f)
	case ip.Zone() != "" && !plainZone(ip.Zone()):
		return "", foci.Errorf(foci.Invalid, "host %q: the zone is not an interface name", foci.Clip(s))
	}
	return ip.String(), nil
}

// plainZone reports whether an IPv6 zone is a valid Linux interface name and contains no characters
// that are special in the address syntax.
func plainZone(z string) bool {
	return len(z) <= 15 && strings.Trim(strings.ToLower(z), "abcdefghijklmnopqrstuvwxyz0123456789._-") == ""
}

// parseName returns the canonical, lower-case form of a DNS name. Underscores are allowed, because
// SRV records and many private networks use them.
func parseName(s string) (string, error) {
	bad := func(why string) (string, error) {
		return "", foci.Errorf(foci.Invalid, "host %q %s", foci.Clip(s), why)
	}
	if s == "" {
		return bad("is empty")
	}
	if len(s) > 253 {
		return bad("is longer than 253 bytes")
	}
	s = strings.ToLower(s)
	last := ""
	for label := range strings.SplitSeq(s, ".") {
		if label == "" || len(label) > 63 {
			return bad("has a label that is empty or longer than 63 bytes")
		}
		if strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789_-") != "" || label[0] == '-' || label[len(label)-1] == '-' {
			return bad("is neither an IP nor a DNS name")
		}
		last = label
	}
	if strings.Trim(last, "0123456789") == "" {
		return bad("is neither an IP nor a DNS name") // for example, 10.0.0.256
	}
	return s, nil
}
