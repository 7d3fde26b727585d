package importer

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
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
			omitted = append(omitted, fmt.Sprintf("rule %q: %s", foci.Clip(name), s3err.Message(err)))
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
