package settings

import (
	"strings"
	"testing"
)

func TestWebsiteDomain(t *testing.T) {
	const (
		gateway = "[s3]\nlisten = ':9000'\n"
		sites   = gateway + "website_domain = 'sites.example.org'\n"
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
