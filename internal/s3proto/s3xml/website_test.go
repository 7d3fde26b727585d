package s3xml

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
)

const indexDocument = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>"

func websiteOf(content string) string {
	return "<WebsiteConfiguration>" + content + "</WebsiteConfiguration>"
}

func routing(rule string) string {
	return indexDocument + "<RoutingRules><RoutingRule>" + rule + "</RoutingRule></RoutingRules>"
}

func redirecting(fields string) string { return routing("<Redirect>" + fields + "</Redirect>") }

const toHost = "<Redirect><HostName>example.org</HostName></Redirect>"

// websites pairs the content of a configuration with a part of its error, or with "" if it is valid.
var websites = []struct{ content, want string }{
	{indexDocument + "<ErrorDocument><Key>a/404.html</Key></ErrorDocument>", ""},
	{"<RedirectAllRequestsTo><HostName>example.org:8443/a</HostName><Protocol>https</Protocol></RedirectAllRequestsTo>", ""},
	{routing("<Condition><KeyPrefixEquals>a/</KeyPrefixEquals><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition>" + toHost), ""},
	{redirecting("<ReplaceKeyPrefixWith/><HttpRedirectCode>307</HttpRedirectCode>"), ""},
	{redirecting("<ReplaceKeyWith>a&amp;b</ReplaceKeyWith>"), ""},
	{"", "must be provided"},
	{indexDocument + indexDocument, "more than one"},
	{indexDocument + "<Other/>", "<Other> is not allowed"},
	{indexDocument + "<ErrorDocument/>", "ErrorDocument Key"},
	{"<IndexDocument><Suffix>a/b</Suffix></IndexDocument>", "IndexDocument Suffix"},
	{"<RedirectAllRequestsTo/>", "needs a <HostName>"},
	{indexDocument + "<RedirectAllRequestsTo><HostName>a</HostName></RedirectAllRequestsTo>", "excludes"},
	{routing(""), "needs a <Redirect>"},
	{routing("<Condition/>" + toHost), "is empty"},
	{routing("<Condition><HttpErrorCodeReturnedEquals>200</HttpErrorCodeReturnedEquals></Condition>" + toHost), "400 to 417"},
	{routing(strings.Repeat(toHost+"</RoutingRule><RoutingRule>", MaxRoutingRules) + toHost), "51 routing rules"},
	{redirecting("<ReplaceKeyWith/><ReplaceKeyPrefixWith/>"), "not both"},
	{redirecting("<HttpRedirectCode>300</HttpRedirectCode>"), "301 to 305"},
	{redirecting("<HttpRedirectCode>3xx</HttpRedirectCode>"), "must hold a number"},
	{redirecting("<Protocol>javascript</Protocol>"), "Invalid protocol"},
	{redirecting("<HostName/>"), "HostName"},
	{redirecting("<HostName>https://example.org</HostName>"), "HostName"},
	{redirecting("<HostName>a&#13;&#10;Set-Cookie:1</HostName>"), "HostName"},
}

func TestReadWebsite(t *testing.T) {
	for _, c := range websites {
		_, err := ReadWebsite(strings.NewReader(websiteOf(c.content)))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.200s: got %v, want %q", c.content, err, c.want)
		}
	}
}

// An accepted configuration must be unchanged after it is encoded and read again.
func FuzzWebsite(f *testing.F) {
	for _, c := range websites {
		f.Add(websiteOf(c.content))
	}
	f.Fuzz(func(t *testing.T, text string) {
		w, err := ReadWebsite(strings.NewReader(text))
		if err != nil {
			return
		}
		encoded, err := w.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ReadWebsite(bytes.NewReader(encoded)); err != nil || !reflect.DeepEqual(again, w) {
			t.Errorf("%s: got %+v, %v; want %+v", encoded, again, err, w)
		}
	})
}
