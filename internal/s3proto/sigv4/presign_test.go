package sigv4

import (
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestPresignMatchesTheExampleOfAWS(t *testing.T) {
	link := Presign(url.URL{Scheme: "https", Host: exampleHost, Path: "/test.txt"}, nil, exampleKey, exampleSecret, exampleTime, 24*time.Hour)
	if !strings.HasSuffix(link, "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404") {
		t.Errorf("wrong signature in %s", link)
	}
	verified(t, example("GET", link, exampleHost, "", ""))
}
