package openid

import (
	"regexp"
	"strings"
)

// domainName matches the domain of a rule. An international domain has its ASCII form, so that no other letter can
// fold to a letter of the domain.
var domainName = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*$`)

// emailDomain returns the domain of a condition of the form email=*@DOMAIN, and reports whether m has that form.
func (m Match) emailDomain() (string, bool) {
	domain, found := strings.CutPrefix(m.Value, "*@")
	return domain, found && m.Claim == "email"
}

func (m Match) isEmailDomain() bool {
	_, is := m.emailDomain()
	return is
}

// isEmailVerified accepts the claim as a boolean, and as the string that Amazon Cognito sends.
func (c claims) isEmailVerified() bool {
	verified := c["email_verified"]
	return verified == true || verified == "true"
}

// verifiedEmail returns the email address if the provider states that the address is verified, and otherwise "".
func (c claims) verifiedEmail() string {
	if !c.isEmailVerified() {
		return ""
	}
	address, _ := c["email"].(string)
	return address
}

// inDomain reports whether the claims have a verified email address in exactly the given domain.
func (c claims) inDomain(domain string) bool {
	local, own, _ := strings.Cut(c.verifiedEmail(), "@")
	return local != "" && domainName.MatchString(own) && strings.EqualFold(own, domain)
}
