package sharelink

import "testing"

// endpoints maps an address to its normal form, or to "" if the address is invalid.
var endpoints = map[string]string{
	"HTTPS://S3.Example.org:443/": "https://s3.example.org", "http://h:80": "http://h", "https://h:080": "https://h:80",
	"http://[0:0::1]:9000": "http://[::1]:9000", "http://10.0.0.5:9000": "http://10.0.0.5:9000",
	"": "", "s3.example.org": "", "10.0.0.5:9000": "", "ftp://h": "", "http://": "", "http://u:p@h": "", "http://h/s3": "",
	"http://h?": "", "http://h#x": "", "http://0.0.0.0:9000": "", "http://[::]:9000": "", "http://h:0": "", "http://h:65536": "",
	"http://bücher.example": "", "http://[fe80::1%25eth0]": "",
}

func TestParseEndpoint(t *testing.T) {
	for text, want := range endpoints {
		if u, err := ParseEndpoint(text); (err != nil) != (want == "") || err == nil && u.String() != want {
			t.Errorf("%q: got %v, %v; want %q", text, u, err, want)
		}
	}
}

func FuzzParseEndpoint(f *testing.F) {
	for text := range endpoints {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		u, err := ParseEndpoint(text)
		if err != nil {
			return
		}
		if again, err := ParseEndpoint(u.String()); err != nil || *again != *u {
			t.Errorf("%q became %v, and then %v, %v", text, u, again, err)
		}
	})
}
