package apitoken

import (
	"regexp"
	"strings"
	"testing"
)

func FuzzParseHeader(f *testing.F) {
	secret := secretPrefix + strings.Repeat("0f", secretBytes)
	for _, seed := range []string{
		"", "Bearer", "Bearer ", secret, "Bearer " + secret, "bEARER   " + secret, "Basic " + secret, "Bearer\t" + secret,
		"Bearer " + secret + " ", "Bearer " + secret[:len(secret)-1], "Bearer " + secret + "0", "Bearer " + strings.ToUpper(secret),
		"Bearer " + secret[:20] + "g" + secret[21:],
	} {
		f.Add(seed)
	}
	grammar := regexp.MustCompile(`^(?i:bearer) +(foci_[0-9a-f]{64})$`)
	f.Fuzz(func(t *testing.T, header string) {
		want := ""
		if m := grammar.FindStringSubmatch(header); m != nil {
			want = m[1]
		}
		if got, ok := ParseHeader(header); got != want || ok != (want != "") {
			t.Errorf("ParseHeader(%q) = %q, %t; want %q", header, got, ok, want)
		}
	})
}
