package importer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// element is an XML element with its content as text. A struct with named fields would drop unknown elements, and a
// lifecycle rule without one of its conditions would delete too much.
type element struct {
	XMLName xml.Name
	Inner   string `xml:",innerxml"`
}

// tree is an XML element with its children.
type tree struct {
	XMLName  xml.Name
	Children []element `xml:",any"`
}

func (n *element) String() string { return fmt.Sprintf("<%s>%s</%[1]s>", n.XMLName.Local, n.Inner) }

func lifecycleOf(rules ...string) []byte {
	return []byte(`<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">` + strings.Join(rules, "") + "</LifecycleConfiguration>")
}

// convertLifecycle returns the rules that Foci can apply, or nil if there are none, and describes the omitted
// parts. All rules are disabled unless keepStatus is set.
func convertLifecycle(text []byte, keepStatus bool) (out []byte, omitted []string, err error) {
	var config struct {
		Rule []tree
	}
	if err := xml.Unmarshal(text, &config); err != nil {
		return nil, nil, err
	}
	var rules []string
	for i := range config.Rule {
		rule, name, transitions := convertRule(&config.Rule[i], i+1, keepStatus)
		if transitions {
			omitted = append(omitted, fmt.Sprintf("the transitions of rule %q: Foci does not move objects between storage classes", foci.Clip(name)))
		}
		if _, err := s3xml.ReadLifecycle(bytes.NewReader(lifecycleOf(rule))); err != nil {
			omitted = append(omitted, fmt.Sprintf("rule %q: %s", foci.Clip(name), faultText(err)))
			continue
		}
		rules = append(rules, rule)
	}
	if len(rules) == 0 {
		return nil, omitted, nil
	}
	return lifecycleOf(rules...), omitted, nil
}

// convertRule removes the transitions from a rule, and gives the rule an ID if it has none.
func convertRule(t *tree, number int, keepStatus bool) (rule, name string, transitions bool) {
	var body strings.Builder
	for _, child := range t.Children {
		switch child.XMLName.Local {
		case "ID":
			name = child.Inner
			continue
		case "Transition", "NoncurrentVersionTransition":
			transitions = true
			continue
		case "Status":
			if !keepStatus {
				child.Inner = "Disabled"
			}
		}
		body.WriteString(child.String())
	}
	name = cmp.Or(name, fmt.Sprint("imported-", number))
	return "<Rule><ID>" + name + "</ID>" + body.String() + "</Rule>", name, transitions
}

// faultText returns the message of an error without the S3 error code.
func faultText(err error) string {
	var f *s3err.Fault
	if errors.As(err, &f) {
		return f.Msg
	}
	return err.Error()
}

// convertedPolicy is a bucket policy for Foci.
type convertedPolicy struct {
	text    []byte   // text is nil if no statement remains.
	omitted []string // omitted describes the Allow statements that Foci cannot enforce.
	public  []string // public describes the statements that allow something to everybody.
	named   []string // named describes the statements that allow something to named users and roles.
}

// statement has the fields of a policy statement that an import reports.
type statement struct {
	Effect                      string
	Principal, Action, Resource json.RawMessage
}

// convertPolicy adapts a policy to the bucket's name in Foci. It leaves out the Allow statements that Foci cannot
// enforce. It fails if Foci cannot enforce another statement, because the rest might then allow too much.
func convertPolicy(text []byte, from, to string) (p convertedPolicy, err error) {
	text = iam.TrimPolicy(text)
	for _, end := range [...]string{`"`, `/`, `*"`} {
		text = bytes.ReplaceAll(text, []byte(`"arn:aws:s3:::`+from+end), []byte(`"arn:aws:s3:::`+to+end))
	}
	var policy struct {
		Version   string `json:",omitempty"`
		ID        string `json:"Id,omitempty"`
		Statement json.RawMessage
	}
	if err := json.Unmarshal(text, &policy); err != nil {
		return p, err
	}
	var all, kept []json.RawMessage
	if json.Unmarshal(policy.Statement, &all) != nil {
		all = []json.RawMessage{policy.Statement}
	}
	with := func(statements ...json.RawMessage) []byte {
		policy.Statement, _ = json.Marshal(statements) // The statements are valid JSON.
		out, _ := json.Marshal(policy)
		return out
	}
	for i, raw := range all {
		keep, err := p.check(i+1, raw, to, with(raw))
		if err != nil {
			return convertedPolicy{public: p.public}, err
		}
		if keep {
			kept = append(kept, raw)
		}
	}
	switch _, err := iam.ParsePolicy(to, text); {
	case err == nil && len(p.omitted) == 0:
		p.text = text
	case len(p.omitted) == 0:
		return convertedPolicy{}, err
	case len(kept) > 0:
		p.text = with(kept...)
	}
	return p, nil
}

// check classifies one statement, given a policy that has no other statement.
func (p *convertedPolicy) check(number int, raw json.RawMessage, bucket string, alone []byte) (keep bool, err error) {
	var s statement
	if err := json.Unmarshal(raw, &s); err != nil {
		return false, err
	}
	parsed, err := iam.ParsePolicy(bucket, alone)
	if err == nil && mentionsUserID(raw) {
		err = errors.New("the values of aws:userid at the source mean nothing in Foci")
	}
	grant := fmt.Sprintf("statement %d allows %s on %s to ", number, listText(s.Action), listText(s.Resource))
	switch {
	case err != nil && s.Effect != "Allow":
		return false, fmt.Errorf("statement %d denies access in a way that Foci cannot enforce, and the other statements alone might allow too much (%s)", number, faultText(err))
	case err != nil:
		p.omitted = append(p.omitted, fmt.Sprintf("statement %d: %s", number, faultText(err)))
		return false, nil
	case parsed.Public():
		p.public = append(p.public, grant+"everybody")
	case s.Effect == "Allow":
		p.named = append(p.named, grant+listText(s.Principal))
	}
	return true, nil
}

// mentionsUserID reports whether a statement uses aws:userid, as a condition key or as a variable.
func mentionsUserID(raw json.RawMessage) bool {
	var decoded any // Decoding removes the JSON escapes.
	return json.Unmarshal(raw, &decoded) != nil || strings.Contains(strings.ToLower(fmt.Sprint(decoded)), iam.UserID)
}

// listText formats a policy element for a message. An absent element has a negated form, such as NotAction.
func listText(raw json.RawMessage) string {
	var one string
	var list []string
	var byType struct{ AWS json.RawMessage }
	switch {
	case json.Unmarshal(raw, &one) == nil:
		return one
	case json.Unmarshal(raw, &list) == nil:
		slices.Sort(list)
		return strings.Join(list, ", ")
	case json.Unmarshal(raw, &byType) == nil:
		return listText(byType.AWS)
	}
	return "everything that it does not exclude"
}

// sourceACL is the ACL of a bucket or an object at the source.
type sourceACL struct {
	Owner  struct{ ID string }
	Grants []struct {
		Grantee    struct{ ID, URI, EmailAddress string }
		Permission string
	} `xml:"AccessControlList>Grant"`
}

// others describes the grants to anyone but the owner, and reports whether one of them is public.
func (a *sourceACL) others() (grants []string, public bool) {
	for _, g := range a.Grants {
		to := cmp.Or(g.Grantee.URI, g.Grantee.EmailAddress, g.Grantee.ID)
		if to == "" || to == a.Owner.ID {
			continue
		}
		public = public || to == iam.AllUsers || strings.HasSuffix(to, "/AuthenticatedUsers")
		grants = append(grants, foci.Clip(g.Permission+" to "+to[strings.LastIndexByte(to, '/')+1:]))
	}
	return grants, public
}
