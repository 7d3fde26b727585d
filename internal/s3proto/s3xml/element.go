package s3xml

import (
	"encoding/xml"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// element is an XML element with everything in it. Decoding into a struct with named fields
// would drop unknown elements and keep only the last of repeated ones.
//
// A nil element is absent: it has no text and no children.
type element struct {
	XMLName    xml.Name
	Attributes []xml.Attr `xml:",any,attr"`
	Text       string     `xml:",chardata"`
	Children   []*element `xml:",any"`
}

func (e *element) name() string { return e.XMLName.Local }

func (e *element) text() string {
	if e == nil {
		return ""
	}
	return e.Text
}

func (e *element) children() []*element {
	if e == nil {
		return nil
	}
	return e.Children
}

// child returns the first child with the given name, or nil.
func (e *element) child(name string) *element {
	for _, c := range e.children() {
		if c.name() == name {
			return c
		}
	}
	return nil
}

// schema lists the children that each element may have. A child whose name ends in "*" may be
// repeated. An element without an entry holds only text.
type schema map[string][]string

// check fails if an element holds anything that the schema does not allow.
func (s schema) check(e *element) error {
	allowed := s[e.name()]
	if allowed != nil && strings.TrimSpace(e.Text) != "" {
		return s3err.MalformedXML.With("<%s> must hold elements, not the text %q", e.name(), foci.Clip(strings.TrimSpace(e.Text)))
	}
	for _, a := range e.Attributes {
		if a.Name.Local != "xmlns" && a.Name.Space != "xmlns" {
			return s3err.MalformedXML.With("<%s> has the unknown attribute %q; remove it", e.name(), foci.Clip(a.Name.Local))
		}
	}
	for _, c := range e.Children {
		switch {
		case slices.Contains(allowed, c.name()+"*"):
		case !slices.Contains(allowed, c.name()):
			return errElement(c.XMLName, e.name())
		case e.child(c.name()) != c:
			return s3err.MalformedXML.With("<%s> has more than one <%s>; remove all but one", e.name(), c.name())
		}
		if err := s.check(c); err != nil {
			return err
		}
	}
	return nil
}

// errElement returns the error for an element that its parent may not contain.
func errElement(name xml.Name, parent string) error {
	return s3err.MalformedXML.With("<%s> is not allowed in <%s>; check its spelling and position", foci.Clip(name.Local), parent)
}

// unknown captures a child element that no other field of a struct decodes. Tag the field with ",any".
type unknown struct{ XMLName xml.Name }

// check fails if an element was captured.
func (u unknown) check(parent string) error {
	if u.XMLName.Local == "" {
		return nil
	}
	return errElement(u.XMLName, parent)
}
