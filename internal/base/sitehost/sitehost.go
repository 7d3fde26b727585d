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

// Sites holds all host names of websites. The zero value has none.
type Sites struct {
	// Domain, if set, gives each bucket the name BUCKET.Domain.
	Domain string
	// Hosts maps further canonical names to buckets. It takes precedence over Domain.
	Hosts map[string]string
}

// Bucket reports whether a host belongs to the websites, and returns the site's bucket, whose name may be invalid.
func (s Sites) Bucket(host string) (bucket string, ok bool) {
	if bucket, ok := s.Hosts[Name(host)]; ok {
		return bucket, true
	}
	return cutDomain(host, s.Domain)
}

// Contains reports whether a host belongs to the websites.
func (s Sites) Contains(host string) bool {
	_, ok := s.Bucket(host)
	return ok
}

// cutDomain reports whether a host is the given domain or lies below it, and returns the labels before the domain. An
// empty domain contains no host.
func cutDomain(host, domain string) (labels string, within bool) {
	if domain == "" {
		return "", false
	}
	name, domain := Name(host), Name(domain)
	if name == domain {
		return "", true
	}
	if labels, ok := strings.CutSuffix(name, "."+domain); ok {
		return labels, true
	}
	return "", false
}

// Within reports whether a host is the given domain or lies below it.
func Within(host, domain string) bool {
	_, within := cutDomain(host, domain)
	return within
}

var domainPattern = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)+[a-z]([a-z0-9-]*[a-z0-9])?$`)

// IsDomain reports whether text can be the domain of websites, or the host of one site. The domain needs two labels,
// and its last label starts with a letter, so neither localhost nor an IP address can lie within the domain.
func IsDomain(text string) bool { return domainPattern.MatchString(text) }
