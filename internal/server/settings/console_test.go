package settings

import (
	"strings"
	"testing"
)

func TestConsoleSettings(t *testing.T) {
	const keyed = "key = 'k'\n[console]\nlisten = ':9001'\n"
	for text, want := range map[string]string{
		keyed: "",
		keyed + "self_signed = true\nsession_lifetime = '1h'":                     "",
		keyed + "public_url = 'https://c.example'\ntrusted_proxies = ['::1']":     "",
		"[console]\nself_signed = true":                                           "no listen address",
		"insecure = true\n[console]\nlisten = ':9001'":                            "needs the cluster key",
		"key = 'k'\n[console]\nlisten = 'example.org:9001'":                       "console.listen",
		keyed + "[tls]\ncert = 'a'\nkey = 'b'\nca = 'c'":                          "issuing_key",
		keyed + "cert = 'c'":                                                      "both cert and key",
		keyed + "cert = 'c'\nkey = 'k'\nself_signed = true":                       "remove one",
		keyed + "public_url = 'https://c.example'":                                "needs HTTPS",
		keyed + "self_signed = true\npublic_url = 'http://c.example'":             "console.public_url",
		keyed + "self_signed = true\npublic_url = 'https://example.org/console/'": "without a path",
		keyed + "trusted_proxies = ['proxy']":                                     "console.trusted_proxies",
		keyed + "session_lifetime = '13h'":                                        "session_lifetime",
		keyed + "session_lifetime = '-1s'":                                        "session_lifetime",
	} {
		c, err := Parse([]byte(text))
		if err == nil {
			err = c.Complete()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
