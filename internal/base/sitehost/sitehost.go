// Package sitehost defines the host names of static websites. The S3 gateway, the console and the validation of
// settings share these rules, so that a site never has a host name of the gateway or the console. The package has no state
// and no goroutines.
package sitehost

import (
	"regexp"
	"strings"
)

// Name returns the canonical name in a Host header: in lower case, and without a port or a final dot.
func Name(host string) string {
	name, _, _ := strings.Cut(host, ":")
	return strings.TrimRight(strings.ToLower(name), ".")
}

// Bucket reports whether a host is the given domain or lies below it, and returns the labels before the domain. The
// labels need not form a valid bucket name. An empty domain contains no host.
func Bucket(host, domain string) (bucket string, within bool) {
	if domain == "" {
		return "", false
	}
	name, domain := Name(host), Name(domain)
	if name == domain {
		return "", true
	}
	if bucket, ok := strings.CutSuffix(name, "."+domain); ok {
		return bucket, true
	}
	return "", false
}

// Within reports whether a host is the given domain or lies below it.
func Within(host, domain string) bool {
	_, within := Bucket(host, domain)
	return within
}

var domainPattern = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)+[a-z]([a-z0-9-]*[a-z0-9])?$`)

// IsDomain reports whether text can be the domain of websites. The domain needs two labels, and its last label starts
// with a letter, so it contains neither localhost nor an IP address.
func IsDomain(text string) bool { return domainPattern.MatchString(text) }
