package iam

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// A restore must not widen access, so it must separate a policy's Deny statements from its Allow statements, and translate
// the Deny statements for another bucket. The functions here work on the policy's text, because a bucket stores the text.
// Where a resource cannot be translated exactly, the result denies more.

// statementsOf returns the members of a policy and its statements. It reports false if [LoadPolicy] would deny everything.
func statementsOf(text []byte) (policy object, statements []object, ok bool) {
	text = TrimPolicy(text)
	policy, ok = parseObject(text)
	if !ok || !json.Valid(text) || policy.get("Statement") == nil {
		return nil, nil, false
	}
	for _, list := range policy.get("Statement") {
		if isNull(list) {
			continue
		}
		for _, element := range elements(list) {
			s, ok := parseObject(element)
			if !ok {
				return nil, nil, false
			}
			statements = append(statements, s)
		}
	}
	return policy, statements, true
}

func isAllow(s object) bool { return !new(parser).denies(s.get("Effect")) }

// with returns a copy of the JSON object in which the given member replaces the named members.
func (o object) with(name string, value any, replaces ...string) object {
	kept := slices.DeleteFunc(slices.Clone(o), func(m member) bool {
		return slices.ContainsFunc(append(replaces, name), func(name string) bool { return strings.EqualFold(m.name, name) })
	})
	text, _ := json.Marshal(value) // The callers pass only strings and objects.
	return append(kept, member{name: name, values: []json.RawMessage{text}})
}

// MarshalJSON keeps repeated members, because they make a statement fail closed.
func (o object) MarshalJSON() ([]byte, error) {
	var members [][]byte
	for _, m := range o {
		name, _ := json.Marshal(m.name)
		for _, value := range m.values {
			members = append(members, slices.Concat(name, []byte(":"), value))
		}
	}
	return slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}")), nil
}

// WithoutAllows returns a stored bucket policy without its Allow statements, or nil if no statement remains. It reports
// whether the policy has an Allow statement.
func WithoutAllows(text []byte) (denies []byte, hasAllow bool) {
	policy, statements, _ := statementsOf(text)
	if !slices.ContainsFunc(statements, isAllow) {
		return text, false
	}
	statements = slices.DeleteFunc(statements, isAllow)
	if len(statements) > 0 {
		denies, _ = json.Marshal(policy.with("Statement", statements)) // All parts are valid JSON.
	}
	return denies, true
}

// DenyAll returns a bucket policy that denies everything. The statement has the given Sid.
func DenyAll(bucket, sid string) []byte {
	c := Copy{To: bucket}
	c.statements = []object{c.denyAll().with("Sid", sid)}
	return c.Policy()
}

// Copy collects the Deny statements that must apply to a copy of some objects.
type Copy struct {
	From, To string // From and To are buckets.
	// Prefix selects the copied keys. With IsKey, it is the only key.
	Prefix string
	IsKey  bool
	// NewPrefix replaces Prefix in the copies, unless it is empty.
	NewPrefix string

	statements []object
	variables  bool // variables reports whether a source has policy variables.
}

// AddBucketPolicy adds the Deny statements of a policy of the bucket From.
func (c *Copy) AddBucketPolicy(text []byte) { c.add(text, nil) }

// AddIdentityPolicy adds the Deny statements of an identity policy that cover the source objects but not their copies.
// The principals are the policy's holders.
func (c *Copy) AddIdentityPolicy(text []byte, principals []string) {
	if len(principals) > 0 {
		c.add(text, principals)
	}
}

func (c *Copy) add(text []byte, principals []string) {
	policy, statements, ok := statementsOf(text)
	if !ok && principals == nil {
		statements = []object{c.denyAll()}
	}
	c.variables = c.variables || new(parser).version(policy.get("Version")) != variablesOff
	for _, s := range slices.DeleteFunc(statements, isAllow) {
		s, applies := c.translate(s, principals != nil)
		if principals != nil {
			s = s.with("Principal", map[string][]string{"AWS": principals})
		}
		isSame := func(other object) bool { return bytes.Equal(compact(s), compact(other)) }
		if applies && !slices.ContainsFunc(c.statements, isSame) {
			c.statements = append(c.statements, s)
		}
	}
}

func compact(o object) []byte {
	text, _ := json.Marshal(o) // All parts are valid JSON.
	return text
}

func (c *Copy) denyAll() object {
	return object{}.with("Effect", "Deny").with("Principal", "*").with("Action", "s3:*").with("Resource", c.everything())
}

func (c *Copy) everything() []string {
	return []string{resourcePrefix + c.To, resourcePrefix + c.To + "/*"}
}

// translate returns a statement for the copies. It reports false if the copies do not need the statement.
func (c *Copy) translate(s object, isIdentity bool) (object, bool) {
	p := &parser{listed: map[string][]byte{}}
	values, isNegated, _ := p.element(s, "Resource", true)
	listed := p.stringsOf(values)
	var resources []string
	switch {
	case isIdentity && (isNegated || len(listed) == 0): // The statement covers every bucket that it does not name.
	case len(listed) == 0, isNegated && c.NewPrefix != "":
		resources = c.everything()
	case isNegated:
		for _, r := range listed {
			if rest, ok := strings.CutPrefix(r, resourcePrefix+c.From); ok && (rest == "" || rest == "*" || rest[0] == '/') {
				resources = append(resources, resourcePrefix+c.To+rest)
			}
		}
		if resources != nil {
			return s.with("NotResource", resources, "Resource"), true
		}
		resources = c.everything()
	default:
		for _, r := range listed {
			resources = append(resources, c.resources(r, isIdentity)...)
		}
	}
	return s.with("Resource", slices.Compact(resources), "NotResource"), resources != nil
}

// resources translates one resource, which covers some source objects, to the resources that cover their copies.
func (c *Copy) resources(resource string, isIdentity bool) []string {
	r := strings.TrimPrefix(resource, resourcePrefix)
	if key, ok := strings.CutPrefix(r, c.From+"/"); ok {
		copied := c.key(key)
		head, rest := splitLiteral(key)
		isCovered := isIdentity && c.From == c.To && (copied == key || rest == "*" && strings.HasPrefix(copied, head))
		if copied == "" || isCovered {
			return nil
		}
		return []string{resourcePrefix + c.To + "/" + copied}
	}
	head, rest := splitLiteral(r)
	switch {
	case r == c.From:
		return []string{resourcePrefix + c.To}
	case !isIdentity:
	case rest == "" || !strings.HasPrefix(c.From, head):
		return nil // The resource names other buckets.
	case strings.HasPrefix(c.To, head) && (rest == "*" || rest == "*/*" || rest[0] == '*' && c.NewPrefix == ""):
		return nil // The resource also covers the copies.
	}
	return c.everything()
}

// key translates a pattern of keys. It returns "" if the pattern matches no copied key.
func (c *Copy) key(text string) string {
	head, rest := splitLiteral(text)
	isBelow := strings.HasPrefix(head, c.Prefix)
	// A wildcard stands for each special character, because not every version of the policy language can escape them.
	prefix := strings.NewReplacer("*", "?", "$", "?").Replace(c.NewPrefix)
	switch {
	case !isBelow && (rest == "" || !strings.HasPrefix(c.Prefix, head)):
		return ""
	case c.IsKey && !strings.Contains(text, "$") && !glob(text).match(c.Prefix):
		return ""
	case c.NewPrefix == "" || text == "*":
		return text
	case c.IsKey:
		return prefix
	case isBelow:
		return prefix + text[len(c.Prefix):]
	case rest[0] == '*' && head == "" && !strings.Contains(c.Prefix, "."):
		if suffix, more := splitLiteral(rest[1:]); more == "" && strings.HasPrefix(suffix, ".") { // A pattern such as *.key
			return prefix + rest
		}
	}
	return prefix + "*"
}

// splitLiteral splits a pattern before its first wildcard or variable.
func splitLiteral(text string) (head, rest string) {
	if i := strings.IndexAny(text, "*?$"); i >= 0 {
		return text[:i], text[i:]
	}
	return text, ""
}

// Policy returns the collected statements as a policy of the bucket To, in the current [Dialect]. It returns nil if there
// is no statement.
func (c *Copy) Policy() []byte {
	if len(c.statements) == 0 {
		return nil
	}
	policy := object{}
	if c.variables {
		policy = policy.with("Version", "2012-10-17")
	}
	return compact(policy.with("Statement", c.statements))
}

// DropsReadDenyOf is like [Policy.DropsDenyOf], but considers only the Deny statements that cover reading objects.
func (p *Policy) DropsReadDenyOf(old *Policy) bool {
	return old != nil && slices.ContainsFunc(old.statements, func(was statement) bool {
		return was.deny && (was.coversAction("s3:getobject") || was.coversAction("s3:getobjectversion")) && !p.has(&was)
	})
}
