package s3

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"mime/multipart"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// form is a signed form with a file.
func (d *door) form(policy string, file string, fields map[string]string) answer {
	d.t.Helper()
	return d.formTo("form-test", policy, file, fields)
}

// formTo posts a signed form to a bucket. The file's name is cat.txt.
func (d *door) formTo(bucket, policy, file string, fields map[string]string) answer {
	d.t.Helper()
	var b bytes.Buffer
	m := multipart.NewWriter(&b)
	text := base64.StdEncoding.EncodeToString([]byte(policy))
	for name, value := range sigv4.SignPolicy(text, d.pair.AccessKey, d.pair.SecretKey, time.Now()) {
		fields[name] = value
	}
	for name, value := range fields {
		if err := m.WriteField(name, value); err != nil {
			d.t.Fatal(err)
		}
	}
	w, err := m.CreateFormFile("file", "cat.txt")
	if err == nil {
		_, err = w.Write([]byte(file))
	}
	if err == nil {
		err = m.Close()
	}
	if err != nil {
		d.t.Fatal(err)
	}
	return d.send(d.request("POST", "/"+bucket, b.String(), "Content-Type: "+m.FormDataContentType()))
}

func TestForm(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("form-test")
		policy := func(conditions string) string {
			return fmt.Sprintf(`{"expiration":%q,"conditions":[{"bucket":"form-test"},["starts-with","$key","in/"],["starts-with","$x-amz-algorithm",""],`+
				`["starts-with","$x-amz-credential",""],["starts-with","$x-amz-date",""]%s]}`, time.Now().Add(time.Minute).UTC().Format(time.RFC3339), conditions)
		}
		const limits = `,["content-length-range",2,10],{"success_action_status":"201"},["starts-with","$Content-Type","text/"]`
		fields := func(key string) map[string]string {
			return map[string]string{"key": key, "success_action_status": "201", "Content-Type": "text/plain"}
		}
		d.want(d.form(policy(limits), "content", fields("in/${filename}")), 201, "<Key>in/cat.txt</Key>")
		if a := d.want(d.do("GET", "/form-test/in/cat.txt", ""), 200, "content"); a.header.Get("Content-Type") != "text/plain" {
			t.Errorf("%v", a.header)
		}
		d.versioning("form-test", "Enabled")
		for _, content := range []string{strings.Repeat("large", 1<<20), "small"} {
			d.want(d.form(strings.Replace(policy(limits), "2,10", "2,9999999", 1), content, fields("in/cat.txt")), 201, "")
			d.want(d.do("GET", "/form-test/in/cat.txt", ""), 200, content)
		}
		if got := d.versions("form-test", 9); len(got) != 3 {
			t.Errorf("versions %q, want what was replaced, too", got)
		}
		d.want(d.form(policy(limits), "x", fields("in/a")), 400, "EntityTooSmall")
		d.want(d.form(policy(limits), strings.Repeat("x", 11), fields("in/a")), 400, "EntityTooLarge")
		d.want(d.form(policy(limits), "content", fields("out/a")), 403, "Policy Condition failed")
		d.want(d.form(policy(""), "content", fields("in/a")), 403, "Extra input fields")
		d.want(d.form(strings.Replace(policy(limits), "20", "10", 1), "content", fields("in/a")), 403, "expired")
		d.want(d.form("{", "content", fields("in/a")), 400, "Invalid Policy")
		d.pair.SecretKey = "another"
		d.want(d.form(policy(limits), "content", fields("in/a")), 403, "SignatureDoesNotMatch")
		d.want(d.send(d.request("POST", "/form-test", "x")), 412, "PreconditionFailed")
	})
}

func TestCORS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("cors-test")
		ask := func(origin, method string) answer {
			return d.send(d.request("OPTIONS", "/cors-test/a", "", "Origin: "+origin, "Access-Control-Request-Method: "+method, "Access-Control-Request-Headers: x-amz-date, content-type"))
		}
		d.want(d.do("GET", "/cors-test?cors", ""), 404, "NoSuchCORSConfiguration")
		const rules = "<CORSConfiguration><CORSRule><AllowedOrigin>https://*.example.org</AllowedOrigin><AllowedMethod>GET</AllowedMethod><AllowedHeader>*</AllowedHeader>" +
			"<ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds></CORSRule></CORSConfiguration>"
		d.want(d.do("PUT", "/cors-test?cors", strings.ReplaceAll(rules, "GET", "PATCH")), 400, "InvalidRequest")
		d.want(d.do("PUT", "/cors-test?cors", rules), 200, "")
		d.want(d.do("GET", "/cors-test?cors", ""), 200, rules)
		if a := d.want(ask("https://a.example.org", "GET"), 200, ""); a.header.Get("Access-Control-Allow-Origin") != "https://a.example.org" || a.header.Get("Access-Control-Max-Age") != "60" {
			t.Errorf("%v", a.header)
		}
		d.want(ask("https://a.example.org", "PUT"), 403, "AccessForbidden")
		d.want(ask("https://example.com", "GET"), 403, "AccessForbidden")
		if a := d.want(d.do("GET", "/cors-test/a", "", "Origin: https://a.example.org"), 404, "NoSuchKey"); a.header.Get("Access-Control-Expose-Headers") != "ETag" {
			t.Errorf("%v", a.header)
		}
		d.want(d.do("DELETE", "/cors-test?cors", ""), 204, "")
		d.want(d.do("GET", "/cors-test?cors", ""), 404, "NoSuchCORSConfiguration")
	})
}

func TestTags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("tags-test")
		const tags = "<Tagging><TagSet><Tag><Key>a+b</Key><Value>1 2</Value></Tag></TagSet></Tagging>"
		for _, size := range []int{3, testmain.Size(5<<20, 9<<20)} {
			content := strings.Repeat("x", size)
			put := d.want(d.do("PUT", "/tags-test/a", content, "X-Amz-Tagging: colour=blue"), 200, "")
			d.want(d.do("GET", "/tags-test/a?tagging", ""), 200, "<Key>colour</Key><Value>blue</Value>")
			d.want(d.do("PUT", "/tags-test/a?tagging", tags), 200, "")
			d.want(d.do("GET", "/tags-test/a?tagging", ""), 200, "<Key>a+b</Key><Value>1 2</Value>")
			if a := d.want(d.do("GET", "/tags-test/a", ""), 200, content); a.header.Get("ETag") != put.header.Get("ETag") || a.header.Get("X-Amz-Tagging-Count") != "1" {
				t.Errorf("%v", a.header)
			}
			d.want(d.do("DELETE", "/tags-test/a?tagging", ""), 204, "")
			if a := d.do("GET", "/tags-test/a?tagging", ""); a.status != 200 || strings.Contains(a.body, "<Tag>") {
				t.Errorf("%d %s", a.status, a.body)
			}
		}
		d.want(d.do("PUT", "/tags-test/a", "x", "X-Amz-Tagging: a=1&a=2"), 400, "InvalidArgument")
		d.want(d.do("GET", "/tags-test?tagging", ""), 404, "NoSuchTagSet")
		d.want(d.do("PUT", "/tags-test?tagging", tags), 204, "")
		d.want(d.do("GET", "/tags-test?tagging", ""), 200, tags)
	})
}
