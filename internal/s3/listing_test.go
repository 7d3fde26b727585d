package s3

import (
	"encoding/xml"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// strange are keys that are hard to write in a path, a query or XML.
var strange = []string{
	"\x01", "\ufffe", "+", " ", "%2e%2e", "..", "../..", "a//b", "/", "/a", "a/../b", "a&b=c", "ä", "a\nb", `"<>&'`, "?", "#", strings.Repeat("x", 1024), strings.Repeat("ä", 512),
}

// listing is an answer to ListObjects as clients read it.
type listing struct {
	s3xml.Listing
	Contents []s3xml.Object
}

func escaped(key string) string { return strings.ReplaceAll(url.QueryEscape(key), "+", "%20") }

func parsed[T any](d *door, a answer) T {
	d.t.Helper()
	var v T
	if err := xml.Unmarshal([]byte(a.body), &v); err != nil {
		d.t.Fatalf("%v in %.500s", err, a.body)
	}
	return v
}

func TestStrangeKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("strange-test")
		for _, key := range strange {
			d.want(d.do("PUT", "/strange-test/"+escaped(key), key), 200, "")
		}
		for _, key := range strange {
			d.want(d.do("GET", "/strange-test/"+escaped(key), ""), 200, key)
		}
		want := slices.Sorted(slices.Values(strange))
		var got []string
		token := ""
		for range len(strange) {
			page := parsed[listing](d, d.want(d.do("GET", "/strange-test?list-type=2&encoding-type=url&max-keys=3"+token, ""), 200, ""))
			for _, o := range page.Contents {
				key, err := url.QueryUnescape(o.Key)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, key)
			}
			if !page.IsTruncated {
				break
			}
			token = "&continuation-token=" + url.QueryEscape(page.NextContinuationToken)
		}
		if !slices.Equal(got, want) {
			t.Errorf("listed %q, want %q", got, want)
		}
		for _, key := range strange {
			if len(key) == 1024 {
				d.want(d.do("PUT", "/strange-test/"+escaped(key+"x"), ""), 400, "KeyTooLongError")
			}
			d.want(d.do("POST", "/strange-test/"+escaped(key)+"?uploads", ""), 200, "")
		}
		uploads := parsed[s3xml.Uploads](d, d.want(d.do("GET", "/strange-test?uploads&encoding-type=url", ""), 200, ""))
		got = nil
		for _, u := range uploads.Uploads {
			key, err := url.QueryUnescape(u.Key)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, key)
			d.want(d.do("DELETE", "/strange-test/"+u.Key+"?uploadId="+u.UploadID, ""), 204, "")
		}
		if !slices.Equal(got, want) {
			t.Errorf("uploads of %q, want %q", got, want)
		}
		d.want(d.do("PUT", "/strange-test/%ff", ""), 400, "InvalidArgument")
		d.want(d.do("PUT", "/strange-test/a%00", ""), 400, "InvalidArgument")
	})
}

func TestListing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("list-test")
		for _, key := range []string{"a", "b/1", "b/2", "b/3", "c", "d/1", "e"} {
			d.want(d.do("PUT", "/list-test/"+key, key), 200, "")
		}
		for query, want := range map[string]string{
			"":                              "a b/1 b/2 b/3 c d/1 e",
			"delimiter=/":                   "a c e | b/ d/",
			"prefix=b/&delimiter=/":         "b/1 b/2 b/3",
			"prefix=b":                      "b/1 b/2 b/3",
			"marker=b/2":                    "b/3 c d/1 e",
			"marker=b/&delimiter=/":         "c e | d/",
			"max-keys=2&delimiter=/":        "a | b/ + b/",
			"max-keys=0":                    "",
			"list-type=2&start-after=c":     "d/1 e",
			"list-type=2&max-keys=6":        "a b/1 b/2 b/3 c d/1 + d/1",
			"list-type=2&prefix=none&max-k": "",
		} {
			page := parsed[listing](d, d.want(d.do("GET", "/list-test?"+query, ""), 200, ""))
			var words []string
			for _, o := range page.Contents {
				words = append(words, o.Key)
			}
			for i, p := range page.CommonPrefixes {
				if i == 0 {
					words = append(words, "|")
				}
				words = append(words, p.Prefix)
			}
			if page.IsTruncated {
				words = append(words, "+", page.NextMarker)
				if page.NextContinuationToken != "" {
					words[len(words)-1] = "d/1" // opaque
				}
			}
			if got := strings.Join(words, " "); got != want {
				t.Errorf("%s: %q, want %q", query, got, want)
			}
		}
		d.want(d.do("GET", "/list-test?max-keys=-1", ""), 400, "InvalidArgument")
		d.want(d.do("GET", "/list-test?encoding-type=xml", ""), 400, "InvalidArgument")
		d.want(d.do("GET", "/list-test?list-type=2&continuation-token=~*", ""), 400, "InvalidArgument")
	})
}

func TestDeleteObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("deletes-test")
		var body strings.Builder
		body.WriteString("<Delete>")
		for i := range 40 {
			d.want(d.do("PUT", fmt.Sprint("/deletes-test/", i), "x"), 200, "")
			fmt.Fprintf(&body, "<Object><Key>%d</Key></Object>", i)
		}
		body.WriteString("<Object><Key>none</Key></Object><Object><Key></Key></Object></Delete>")
		out := parsed[s3xml.Deleted](d, d.want(d.do("POST", "/deletes-test?delete", body.String()), 200, ""))
		if len(out.Deleted) != 41 || len(out.Errors) != 1 || out.Errors[0].Code != "InvalidArgument" {
			t.Errorf("%+v", out)
		}
		d.want(d.do("DELETE", "/deletes-test", ""), 204, "")
	})
}

func TestStartAfterBeyondContinuationToken(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("both-markers")
		for _, key := range []string{"a", "ab", "b"} {
			d.want(d.do("PUT", "/both-markers/"+key, ""), 200, "")
		}
		for _, delimiter := range []string{"", "/"} {
			d.want(d.do("GET", "/both-markers?list-type=2&continuation-token=a&start-after=ab&delimiter="+delimiter, ""), 200, "<KeyCount>1<")
		}
	})
}
