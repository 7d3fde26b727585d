package s3xml

import (
	"encoding/xml"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Website is the website configuration of a bucket. It has either RedirectAll alone, or an IndexSuffix.
type Website struct {
	RedirectAll *RedirectHost
	// IndexSuffix is appended to a path that ends in a slash.
	IndexSuffix string
	// ErrorKey names the object that is sent with status 403 and 404. It may be empty.
	ErrorKey string
	Rules    []RoutingRule
}

// RedirectHost is the target of a redirect. An empty field stands for the value in the request.
type RedirectHost struct {
	HostName string `xml:",omitempty"`
	Protocol string `xml:",omitempty"`
}

// RoutingRule redirects the requests whose key starts with KeyPrefix.
type RoutingRule struct {
	KeyPrefix string
	// ErrorCode, unless it is 0, restricts the rule to requests that fail with this HTTP status.
	ErrorCode int

	RedirectHost
	// ReplaceKey replaces the whole key, and ReplacePrefix replaces KeyPrefix. At most one of them is set.
	ReplaceKey, ReplacePrefix *string
	// RedirectCode is the HTTP status of the redirect. The value 0 means 301.
	RedirectCode int
}

// MaxRoutingRules limits the routing rules of a website.
const MaxRoutingRules = 50

const websiteRoot = "WebsiteConfiguration"

var websiteSchema = schema{
	websiteRoot:             {"RedirectAllRequestsTo", "IndexDocument", "ErrorDocument", "RoutingRules"},
	"RedirectAllRequestsTo": {"HostName", "Protocol"},
	"IndexDocument":         {"Suffix"},
	"ErrorDocument":         {"Key"},
	"RoutingRules":          {"RoutingRule*"},
	"RoutingRule":           {"Condition", "Redirect"},
	"Condition":             {"KeyPrefixEquals", "HttpErrorCodeReturnedEquals"},
	"Redirect":              {"HostName", "Protocol", "ReplaceKeyWith", "ReplaceKeyPrefixWith", "HttpRedirectCode"},
}

// ReadWebsite reads the body of PutBucketWebsite.
func ReadWebsite(r io.Reader) (*Website, error) {
	root := &element{XMLName: xml.Name{Local: websiteRoot}}
	err := read(r, websiteRoot, func(x *xml.Decoder, start *xml.StartElement) error {
		child := new(element)
		root.Children = append(root.Children, child)
		return x.DecodeElement(child, start)
	})
	if err != nil {
		return nil, err
	}
	if err := websiteSchema.check(root); err != nil {
		return nil, err
	}
	all := root.child("RedirectAllRequestsTo")
	switch {
	case all == nil:
		return readDocuments(root)
	case len(root.Children) > 1:
		return nil, s3err.MalformedXML.With("<RedirectAllRequestsTo> excludes documents and routing rules; remove it or the other elements")
	case all.child("HostName") == nil:
		return nil, s3err.MalformedXML.With("<RedirectAllRequestsTo> needs a <HostName>")
	}
	host, err := readRedirectHost(all)
	if err != nil {
		return nil, err
	}
	return &Website{RedirectAll: &host}, nil
}

// readDocuments reads the configuration of a website that serves objects.
func readDocuments(root *element) (*Website, error) {
	index, errorDocument := root.child("IndexDocument"), root.child("ErrorDocument")
	w := &Website{IndexSuffix: index.child("Suffix").text(), ErrorKey: errorDocument.child("Key").text()}
	rules := root.child("RoutingRules").children()
	switch {
	case index == nil:
		return nil, s3err.Argument("IndexDocument", "null", "A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty")
	case foci.ValidateKey(w.IndexSuffix) != nil || strings.Contains(w.IndexSuffix, "/"):
		return nil, s3err.Argument("IndexDocument", foci.Clip(w.IndexSuffix), "The IndexDocument Suffix is not well formed")
	case errorDocument != nil && foci.ValidateKey(w.ErrorKey) != nil:
		return nil, s3err.Argument("ErrorDocument", foci.Clip(w.ErrorKey), "The ErrorDocument Key is not well formed")
	case len(rules) > MaxRoutingRules:
		return nil, s3err.InvalidRequest.With("The website has %d routing rules, and the limit is %d. Remove some rules.", len(rules), MaxRoutingRules)
	}
	for _, e := range rules {
		rule, err := readRoutingRule(e)
		if err != nil {
			return nil, err
		}
		w.Rules = append(w.Rules, rule)
	}
	return w, nil
}

func readRoutingRule(e *element) (r RoutingRule, err error) {
	condition, redirect := e.child("Condition"), e.child("Redirect")
	r.KeyPrefix = condition.child("KeyPrefixEquals").text()
	r.ReplaceKey, r.ReplacePrefix = optionalText(redirect.child("ReplaceKeyWith")), optionalText(redirect.child("ReplaceKeyPrefixWith"))
	switch {
	case condition != nil && len(condition.Children) == 0:
		return r, s3err.MalformedXML.With("<Condition> is empty; remove it, or add <KeyPrefixEquals> or <HttpErrorCodeReturnedEquals>")
	case len(redirect.children()) == 0:
		return r, s3err.MalformedXML.With("<RoutingRule> needs a <Redirect> with at least one element")
	case r.ReplaceKey != nil && r.ReplacePrefix != nil:
		return r, s3err.InvalidRequest.With("You can only define ReplaceKeyPrefix or ReplaceKey but not both.")
	}
	if r.RedirectHost, err = readRedirectHost(redirect); err != nil {
		return r, err
	}
	isError := func(code int) bool { return code >= 400 && code <= 417 || code >= 500 && code <= 505 }
	if r.ErrorCode, err = readStatus(condition.child("HttpErrorCodeReturnedEquals"), isError, "400 to 417, or 500 to 505"); err != nil {
		return r, err
	}
	isRedirect := func(code int) bool { return code >= 301 && code <= 308 && code != 306 }
	r.RedirectCode, err = readStatus(redirect.child("HttpRedirectCode"), isRedirect, "301 to 305, 307 or 308")
	return r, err
}

func optionalText(e *element) *string {
	if e == nil {
		return nil
	}
	return &e.Text
}

// readStatus returns the HTTP status in an element, or 0 if the element is absent.
func readStatus(e *element, valid func(int) bool, want string) (int, error) {
	if e == nil {
		return 0, nil
	}
	code, err := strconv.Atoi(strings.TrimSpace(e.Text))
	switch {
	case err != nil:
		return 0, s3err.MalformedXML.With("<%s> must hold a number, not %q", e.name(), foci.Clip(e.Text))
	case !valid(code):
		return 0, s3err.InvalidRequest.With("The %s %d is not valid. Use %s.", e.name(), code, want)
	}
	return code, nil
}

func readRedirectHost(e *element) (RedirectHost, error) {
	host, protocol := e.child("HostName"), e.child("Protocol")
	h := RedirectHost{HostName: host.text(), Protocol: protocol.text()}
	switch {
	case protocol != nil && h.Protocol != "http" && h.Protocol != "https":
		return h, s3err.InvalidRequest.With("Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.")
	case host != nil && !isRedirectHost(h.HostName):
		return h, s3err.InvalidRequest.With("The HostName %q is not valid. Use a name such as example.org, without a protocol.", foci.Clip(h.HostName))
	}
	return h, nil
}

// isRedirectHost reports whether text is a host with an optional port. As in AWS, a path may follow.
func isRedirectHost(text string) bool {
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"#<>?@\`, r) }) {
		return false
	}
	u, err := url.Parse("http://" + text)
	return err == nil && u.Hostname() != "" && !strings.HasSuffix(u.Host, ":")
}

// Marshal returns the configuration as the body of PutBucketWebsite. It does not validate the configuration.
func (w *Website) Marshal() ([]byte, error) {
	type condition struct {
		KeyPrefix string `xml:"KeyPrefixEquals,omitempty"`
		ErrorCode int    `xml:"HttpErrorCodeReturnedEquals,omitempty"`
	}
	type redirect struct {
		RedirectHost
		ReplaceKeyWith, ReplaceKeyPrefixWith *string
		Code                                 int `xml:"HttpRedirectCode,omitempty"`
	}
	type rule struct {
		Condition *condition
		Redirect  redirect
	}
	// A nil pointer omits the parent element too.
	out := struct {
		XMLName               xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ WebsiteConfiguration"`
		RedirectAllRequestsTo *RedirectHost
		Suffix                *string `xml:"IndexDocument>Suffix"`
		ErrorKey              *string `xml:"ErrorDocument>Key"`
		Rules                 *[]rule `xml:"RoutingRules>RoutingRule"`
	}{RedirectAllRequestsTo: w.RedirectAll}
	if w.IndexSuffix != "" {
		out.Suffix = &w.IndexSuffix
	}
	if w.ErrorKey != "" {
		out.ErrorKey = &w.ErrorKey
	}
	var rules []rule
	for _, r := range w.Rules {
		next := rule{Redirect: redirect{r.RedirectHost, r.ReplaceKey, r.ReplacePrefix, r.RedirectCode}}
		if r.KeyPrefix != "" || r.ErrorCode != 0 {
			next.Condition = &condition{r.KeyPrefix, r.ErrorCode}
		}
		rules = append(rules, next)
	}
	if len(rules) > 0 {
		out.Rules = &rules
	}
	return xml.Marshal(out)
}
