package reserved

import (
	"encoding/json"
	"strings"
)

// IsAccess reports whether a key names an access control record. These records hold named keys, roles, user groups,
// identity policies, OpenID providers and the API tokens.
func IsAccess(key string) bool {
	return strings.HasPrefix(key, AccessKeys) || strings.HasPrefix(key, Roles) || strings.HasPrefix(key, Providers) ||
		strings.HasPrefix(key, IdentityPolicies) || strings.HasPrefix(key, UserGroups) || key == Tokens
}

// DescribeAccess returns the audit action and detail of a write to a record for which [IsAccess] reports true. The
// detail has only the fields that are listed here, so it never includes a secret.
func DescribeAccess(key string, payload []byte, removed bool) (action string, detail any, ok bool) {
	if !IsAccess(key) {
		return "", nil, false
	}
	var d struct {
		Name string `json:"name,omitempty"`
		Keys []struct {
			Name    string  `json:"name"`
			Access  string  `json:"access_key,omitempty"`
			Rights  *string `json:"rights,omitempty"`
			Expires string  `json:"expires,omitempty"`
		} `json:"keys,omitzero"`
		Tokens []struct {
			Name     string `json:"name"`
			ID       string `json:"id"`
			ReadOnly bool   `json:"read_only"`
			Expires  string `json:"expires"`
		} `json:"tokens,omitzero"`

		Rights         *string  `json:"rights,omitempty"`
		MaxSeconds     int64    `json:"max_seconds,omitempty"`
		SessionSeconds int64    `json:"max_session_seconds,omitempty"`
		KeySeconds     int64    `json:"max_key_seconds,omitempty"`
		Users          []string `json:"users,omitempty"`
		Policies       []string `json:"policies,omitempty"`
		Disabled       bool     `json:"disabled,omitempty"`

		Text         string   `json:"text,omitempty"` // Text is the text of an identity policy.
		PolicyClaims []string `json:"policy_claims,omitempty"`

		Issuer      string   `json:"issuer,omitempty"`
		ClientID    string   `json:"client_id,omitempty"`
		Audiences   []string `json:"audiences,omitempty"`
		InternalURL string   `json:"internal_url,omitempty"`
		JWKS        string   `json:"jwks,omitempty"`
		Hosts       []string `json:"hosts,omitempty"`
		Blocked     []string `json:"blocked,omitempty"`
		Rules       []struct {
			Role   string `json:"role"`
			Claims []struct {
				Claim string `json:"claim"`
				Value string `json:"value"`
			} `json:"claims"`
		} `json:"rules,omitempty"`
	}
	kind, name, _ := strings.Cut(key, "/")
	action = kind + ".remove"
	if !removed {
		action = kind + ".set"
		_ = json.Unmarshal(payload, &d) // A malformed record is logged with its name only.
	}
	d.Name = name
	return action, d, true
}
