package sigv4

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestSignatureMustCoverHeaders(t *testing.T) {
	for want, change := range map[string]func(http.Header){
		"":                      func(h http.Header) { h.Set("User-Agent", "another") },
		"which were not signed": func(h http.Header) { h.Set("X-Amz-Acl", "public-read") },
		"Host header is not signed": func(h http.Header) {
			h.Set("Authorization", strings.Replace(h.Get("Authorization"), "host;", "", 1))
		},
	} {
		r, now := httptest.NewRequest("PUT", "/books/emma", nil), time.Now()
		Sign(r, "alice", "secret", "", now)
		change(r.Header)
		claim, err := Parse(r, r.URL.Query(), now)
		if err == nil {
			err = claim.Verify(r, NewSecrets("secret"))
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPayloadHashNeedNotBeListed(t *testing.T) {
	for sent, isValid := range map[string]bool{emptyHash: true, unsigned: false} {
		r, now := httptest.NewRequest("PUT", "/books/emma", nil), time.Now()
		(&Claim{AccessKey: "alice", payload: emptyHash}).authorize(r, "secret", now)
		r.Header.Set("X-Amz-Content-Sha256", sent)
		claim, err := Parse(r, r.URL.Query(), now)
		if err == nil {
			err = claim.Verify(r, NewSecrets("secret"))
		}
		if (err == nil) != isValid {
			t.Errorf("with the hash %s, the error is %v", sent, err)
		}
	}
}
