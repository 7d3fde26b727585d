package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// statement is a statement of a bucket policy.
type statement struct {
	Sid          string `json:",omitempty"`
	Effect       string
	Principal    principals `json:",omitempty"`
	NotPrincipal principals `json:",omitempty"`
	Action       list       `json:",omitempty"`
	NotAction    list       `json:",omitempty"`
	Resource     list       `json:",omitempty"`
	NotResource  list       `json:",omitempty"`
	// Condition holds the values by operator and by key.
	Condition map[string]map[string]json.RawMessage `json:",omitempty"`
}

// list is a JSON array of strings, or a single string. It is sorted, because some stores print a list in a random order.
type list []string

// UnmarshalJSON implements [json.Unmarshaler].
func (l *list) UnmarshalJSON(text []byte) error {
	if bytes.HasPrefix(text, []byte(`"`)) {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	err := json.Unmarshal(text, (*[]string)(l))
	slices.Sort(*l)
	return err
}

// String formats an element for a message. An absent element has a negated form, such as NotAction.
func (l list) String() string {
	if len(l) == 0 {
		return "everything that it does not exclude"
	}
	return strings.Join(l, ", ")
}

// principals holds the principals of a statement by their type, such as "AWS" or "Service".
type principals map[string]list

// users is the type of the principals that are users, roles or accounts.
const users = "AWS"

// UnmarshalJSON implements [json.Unmarshaler].
func (p *principals) UnmarshalJSON(text []byte) error {
	var plain list
	if plain.UnmarshalJSON(text) != nil {
		return json.Unmarshal(text, (*map[string]list)(p))
	}
	*p = principalsOf(plain...)
	return nil
}

// principalsOf returns nil if there are no names.
func principalsOf(names ...string) principals {
	if len(names) == 0 {
		return nil
	}
	return principals{users: names}
}

// parseStatement fails if the statement has an unknown element. The result then has the elements that could be read.
func parseStatement(raw json.RawMessage) (s statement, err error) {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&s)
	return s, err
}

func (s *statement) isDeny() bool { return s.Effect != "Allow" }

func (s *statement) isForEverybody() bool { return slices.Contains(s.Principal[users], "*") }

func (s *statement) encode() json.RawMessage {
	text, _ := json.Marshal(s) // The conditions are valid JSON.
	return text
}

// policyDocument is a bucket policy.
type policyDocument struct {
	Version   string `json:",omitempty"`
	ID        string `json:"Id,omitempty"`
	Statement statements
}

// statements is a JSON array of statements, or a single statement.
type statements []json.RawMessage

// UnmarshalJSON implements [json.Unmarshaler].
func (all *statements) UnmarshalJSON(text []byte) error {
	if json.Unmarshal(text, (*[]json.RawMessage)(all)) != nil {
		*all = statements{slices.Clone(text)}
	}
	return nil
}

// with returns the text of the policy with other statements, or nil if there are none.
func (d policyDocument) with(all ...json.RawMessage) []byte {
	if len(all) == 0 {
		return nil
	}
	d.Statement = all
	text, _ := json.Marshal(d) // The statements are valid JSON.
	return text
}

// owner says whether a principal belongs to the account that owns the source's bucket.
type owner uint8

const (
	unknownOwner owner = iota
	sameOwner
	otherOwner
)

// accountOf captures the account of a principal, which may be a tenant in a store other than AWS.
var accountOf = regexp.MustCompile(`^(?:arn:aws:(?:iam|sts)::([^:]+):.*|(\d{12}))$`)

// owner returns the owner of a principal. A principal without an account belongs to the bucket's owner.
func (c *conversion) owner(principal string) owner {
	match := accountOf.FindStringSubmatch(principal)
	if match == nil || match[1] == "*" {
		return sameOwner
	}
	return c.ownerOf(match[1] + match[2])
}

// withoutStrangers removes the principals that may belong to another account, and returns them. Foci has no accounts, so
// such a principal would mean the local user or role of the same name.
func (c *conversion) withoutStrangers(p principals) (strangers list) {
	var own list
	for _, name := range p[users] {
		if c.owner(name) == sameOwner {
			own = append(own, name)
		} else {
			strangers = append(strangers, name)
		}
	}
	if len(own) > 0 {
		p[users] = own
	} else {
		delete(p, users)
	}
	return strangers
}

// parse fails unless Foci enforces a statement as the source does.
func (c *conversion) parse(raw json.RawMessage) (*iam.Policy, error) {
	parsed, err := iam.ParsePolicy(c.to, c.policy.with(raw))
	var decoded any // Decoding removes the JSON escapes.
	if err == nil && (json.Unmarshal(raw, &decoded) != nil || strings.Contains(strings.ToLower(fmt.Sprint(decoded)), iam.UserID)) {
		return nil, errors.New("the values of aws:userid at the source mean nothing in Foci")
	}
	return parsed, err
}
