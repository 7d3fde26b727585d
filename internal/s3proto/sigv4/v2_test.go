package sigv4

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

var exampleTimeV2 = time.Date(2007, 3, 27, 19, 40, 0, 0, time.UTC)

// checkV2 authenticates a request as the gateway does.
func checkV2(r *http.Request, bucket string, now time.Time, secrets ...string) error {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil || !IsV2(r.Header, query) {
		return errors.New("the request has no version 2 signature")
	}
	if r.Header, err = MergeQuery(r.Header, query); err != nil {
		return err
	}
	c, err := ParseV2(r, query, bucket, now)
	if err != nil {
		return err
	}
	return c.Verify(r, NewSecrets(secrets...))
}

// The signatures are examples from AWS's documentation of version 2.
func TestExamplesV2(t *testing.T) {
	const authorization = "Authorization:AWS " + exampleKey + ":"
	for _, r := range []*http.Request{
		example("GET", "/photos/puppy.jpg", "", "", "", "Date:Tue, 27 Mar 2007 19:36:42 +0000", authorization+"bWq2s1WEIj+Ydj0vQ697zp+IXMU="),
		example("GET", "/?prefix=photos&max-keys=50&marker=puppy", "", "", "", "Date:Tue, 27 Mar 2007 19:42:41 +0000", authorization+"htDYFYduRNen8P9ZfE/s9SuKy0U="),
		example("GET", "/?acl", "", "", "", "Date:Tue, 27 Mar 2007 19:44:46 +0000", authorization+"c2WLPFtWHVgbEmeEG93a4cG37dM="),
		example("GET", "/photos/puppy.jpg?AWSAccessKeyId="+exampleKey+"&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620", "", "", ""),
	} {
		if err := checkV2(r, "johnsmith", exampleTimeV2, "a newer secret", exampleSecret); err != nil {
			t.Errorf("%s: %v", r.URL, err)
		}
		if err := checkV2(r, "other", exampleTimeV2, exampleSecret); !errors.Is(err, s3err.SignatureDoesNotMatch) {
			t.Errorf("%s in another bucket: %v", r.URL, err)
		}
		if err := checkV2(r, "johnsmith", exampleTimeV2.AddDate(0, 0, 2), exampleSecret); !errors.Is(err, s3err.SkewedTime) && !errors.Is(err, s3err.AccessDenied) {
			t.Errorf("%s two days later: %v", r.URL, err)
		}
	}
}

// FuzzClaimV2 checks that a version 2 claim is parsed without a panic, and is never verified without
// the secret.
func FuzzClaimV2(f *testing.F) {
	f.Add("AWS k:bWq2s1WEIj+Ydj0vQ697zp+IXMU=", "Tue, 27 Mar 2007 19:36:42 +0000", "/b/k", "acl&versionId=1")
	f.Add("", "", "/b", "AWSAccessKeyId=k&Signature=AA%3D%3D&Expires=9999999999&content-type=a&x-amz-meta-a=1")
	f.Add("AWS :", "20070327T194000Z", "", "partNumber=1%26uploadId%3D2")
	f.Fuzz(func(t *testing.T, authorization, date, path, query string) {
		r := example("GET", "/", "", "", "", "Authorization:"+authorization, "Date:"+date)
		r.URL = &url.URL{Path: path, RawQuery: query}
		if checkV2(r, "", exampleTimeV2, "a secret that no input has") == nil {
			t.Error("the request was verified")
		}
	})
}

func TestCanonicalRequestInErrorIsBounded(t *testing.T) {
	r := example("GET", "/", exampleHost, "host;x-amz-content-sha256;x-amz-date"+strings.Repeat(";big", 200), "00",
		"X-Amz-Date:20130524T000000Z", "X-Amz-Content-Sha256:"+unsigned, "Big:"+strings.Repeat("x", 50_000))
	c, err := Parse(r, nil, exampleTime)
	if err != nil {
		t.Fatal(err)
	}
	size := 0
	for _, d := range s3err.Of(c.Verify(r, NewSecrets(exampleSecret))).Details {
		size += len(d.Value)
	}
	if size < maxShown || size > 5*maxShown {
		t.Errorf("the error has %d bytes of details", size)
	}
}
