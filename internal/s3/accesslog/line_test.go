package accesslog

import (
	"crypto/tls"
	"encoding/json"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
)

// lineFormat matches the 26 fields of a line in printable ASCII. It captures the key.
var lineFormat = regexp.MustCompile(strings.NewReplacer("WORD", `[!#-Z^-~]+`, "QUOTED", `"[ !#-\[\]-~]+"`).Replace(
	`^foci WORD \[[^\]]+\] WORD WORD WORD WORD (WORD) QUOTED \d+ WORD WORD WORD \d+ - QUOTED QUOTED(?: WORD){9}\n$`))

func lineOf(key, query, referer, other string) string {
	r := newRequest("bucket", key)
	r.Sent.URL.Path, r.Sent.URL.RawQuery = "/bucket/"+key, query
	r.Sent.Header.Set("Referer", referer)
	r.Sent.Header.Set("User-Agent", other)
	r.Sent.Host, r.Sent.Method = other, "GET"+other
	r.Client, r.Verified = &account.Client{Name: other}, true
	e := event{req: r, began: time.Now(), bucket: "bucket", key: key, version: other, status: 200}
	return string(e.appendTo(nil))
}

func FuzzLine(f *testing.F) {
	f.Add("a b/ü+%.txt", "prefix=a%20b&x", "https://example.org/?q=1", `curl/8 "x" \`)
	f.Add("a\nfoci bucket", "a=\" 200 -\r\n", "\" \"\x1b[2J\u2028", "\x00\x7f\xff] [")
	f.Add("-", "", "", "")
	f.Add("", "%", "//@", "-")
	f.Fuzz(func(t *testing.T, key, query, referer, other string) {
		line := lineOf(key, query, referer, other)
		m := lineFormat.FindStringSubmatch(line)
		if m == nil || len(line) > 64<<10 {
			t.Fatalf("the line is malformed: %q", line)
		}
		if got, err := url.QueryUnescape(m[1]); key != "" && len(key) <= 1024 && !strings.Contains(got, redacted) && (err != nil || got != key) {
			t.Errorf("the key %q became %q", key, m[1])
		}
		const secret = "s3cr3tvalue"
		if strings.Contains(key+query+referer+other, secret) {
			return
		}
		tail := "&X-Amz-Signature=" + secret
		if line := lineOf(key+tail, query+tail, referer+tail, other); strings.Contains(line, secret) {
			t.Errorf("the line has a signature: %q", line)
		}
	})
}

func TestSecretsAreRemoved(t *testing.T) {
	for _, name := range []string{
		"X-Amz-Signature", "x-amz-%73ignature", "Signature", "X-Amz-Credential", "AWSAccessKeyId", "X-Amz-Security-Token", "WebIdentityToken",
		"X-Amz-Server-Side-Encryption-Customer-Key", "x-amz-copy-source-server-side-encryption-customer-key-MD5",
	} {
		query := "a=1&" + name + "=hush%2Bhush&b=2"
		once, twice := url.QueryEscape(query), url.QueryEscape(url.QueryEscape(query))
		for _, line := range []string{
			lineOf("k", query, "https://ann:hush@example.org/?"+query, ""),
			lineOf("k?"+query, once, "https://example.org/?next="+twice+"#access_token=hush", ""),
			lineOf("k"+once, "next="+twice, "https://example.org/"+once, ""),
		} {
			if strings.Contains(line, "hush") {
				t.Errorf("%s is not removed: %s", name, line)
			}
		}
	}
	line := lineOf("token=a/b", "X-Amz-Signature=c&prefix=d", "https://example.org/a@b?q=e", "")
	for _, want := range []string{" token%3Da/b ", "?X-Amz-Signature=REDACTED&prefix=d ", `"https://example.org/a@b?q=e"`} {
		if !strings.Contains(line, want) {
			t.Errorf("the line lacks %s: %s", want, line)
		}
	}
}

func TestNamesOfAWS(t *testing.T) {
	for op, want := range map[string]string{
		"ListObjectsV2": "REST.GET.BUCKET", "HeadObject": "REST.HEAD.OBJECT", "PostObject": "REST.POST.OBJECT", "GetBucketVersioning": "REST.GET.VERSIONING",
		"GetBucketPolicy": "REST.GET.BUCKETPOLICY", "UploadPart": "REST.PUT.PART", "UploadPartCopy": "REST.COPY.PART", "CompleteMultipartUpload": "REST.POST.UPLOAD",
	} {
		if operationNames[op] != want {
			t.Errorf("%s is %s, want %s", op, operationNames[op], want)
		}
	}
	if got := cipherNames[tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256]; got != "ECDHE-RSA-AES128-GCM-SHA256" {
		t.Errorf("the cipher suite is %s", got)
	}
	now := time.Date(2027, 3, 2, 0, 0, 7, 0, time.UTC)
	for format, want := range map[KeyFormat]string{
		"":             "p/2027-03-02-00-00-07",
		ByDeliveryTime: "p/000000000000/us-east-1/src/2027/03/02/2027-03-02-00-00-07",
		ByEventTime:    "p/000000000000/us-east-1/src/2027/03/01/2027-03-01-00-00-00",
	} {
		s := Setting{TargetPrefix: "p/", KeyFormat: format}
		if key := s.newName("src", dayOf(now.Add(-time.Minute)), now).Key; !regexp.MustCompile("^" + want + "-[0-9A-F]{16}$").MatchString(key) {
			t.Errorf("the format %q gives %s", format, key)
		}
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(`{"target_bucket":"logs","key_format":"simple","owner":{"name":"ann"},"target_marker":"m"}`)
	f.Add(`{"target_bucket":"foci.s3"}`)
	f.Fuzz(func(t *testing.T, text string) {
		r, err := parseRecord("source", []byte(text))
		if err != nil {
			return
		}
		if _, err := json.Marshal(r.Setting); err != nil || r.Owner.Name == "" || r.SampleName("source").Validate() != nil {
			t.Errorf("%+v is accepted", r)
		}
	})
}
