package settings

import (
	"strings"
	"testing"
)

func TestWebsiteDomain(t *testing.T) {
	const (
		gateway = "[s3]\nlisten = ':9000'\n"
		sites   = gateway + "website_domain = 'sites.example.org'\n"
		own     = "website_hosts = {'www.example.org' = 'docs'}\n"
		console = "[console]\nlisten = ':9001'\nself_signed = true\n"
	)
	for text, want := range map[string]string{
		sites + "domain = 's3.example.org'":                               "",
		sites + "domain = 'websites.example.org'":                         "",
		sites + console + "public_url = 'https://console.example.org'":    "",
		"[s3]\nwebsite_domain = 'sites.example.org'\n" + console:          "",
		"[s3]\nwebsite_domain = 'sites.example.org'":                      "needs a gateway",
		sites + "domain = 'sites.example.org'":                            "overlaps s3.domain",
		sites + "domain = 'Example.org.'":                                 "overlaps s3.domain",
		sites + "domain = 's3.sites.example.org'":                         "overlaps s3.domain",
		sites + "public_url = 'http://sites.example.org:9000'":            "overlaps s3.public_url",
		sites + console + "public_url = 'https://A.b.sites.example.org.'": "overlaps console.public_url",
		gateway + "website_domain = 'localhost'":                          "two labels",
		gateway + "website_domain = '0.0.1'":                              "two labels",
		gateway + "website_domain = '*.example.org'":                      "two labels",
		gateway + "website_domain = 'sites.example.org:80'":               "two labels",

		gateway + own + "domain = 's3.www.example.org'":                     "",
		"[s3]\n" + own + console:                                            "",
		"[s3]\n" + own:                                                      "needs a gateway",
		gateway + own + "domain = 'example.org'":                            "belongs to s3.domain",
		gateway + own + "public_url = 'http://www.example.org:9000'":        "host of s3.public_url",
		gateway + own + console + "public_url = 'https://WWW.example.org.'": "host of console.public_url",
		gateway + "website_hosts = {'WWW.example.org' = 'docs'}":            "lower-case",
		gateway + "website_hosts = {'127.0.0.1' = 'docs'}":                  "two labels",
		gateway + "website_hosts = {'www.example.org' = 'foci.s3'}":         "name of a bucket",
		gateway + "website_hosts = {'www.example.org' = ''}":                "name of a bucket",
	} {
		c, err := Parse([]byte("key = 'k'\n" + text))
		if err == nil {
			err = c.Complete()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
