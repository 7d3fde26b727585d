package s3

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/ssec"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// Clients and proxies log error responses, so a response must not repeat a customer key.
func TestErrorsOmitCustomerKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, c := newSecureDoor(t), newCustomer()
		d.bucket("ssec-errors")
		const target, field = "/ssec-errors/a", "x-amz-server-side-encryption-customer-key"
		wrong := *d
		wrong.pair.SecretKey = "wrong"
		escaped := url.QueryEscape(c.text)
		version2 := d.request("GET", target+"?AWSAccessKeyId="+url.QueryEscape(d.pair.AccessKey)+"&Signature=AAAA&Expires=9999999999", "", c.key...)
		policy := func(conditions string) string {
			return fmt.Sprintf(`{"expiration":%q,"conditions":[%s{%q:%q}]}`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339), conditions, field, c.text)
		}
		complete := policy(`{"key":"a"},["starts-with","$x-amz-algorithm",""],["starts-with","$x-amz-credential",""],["starts-with","$x-amz-date",""],`)
		for name, r := range map[string]struct {
			got    answer
			status int
			text   string
		}{
			"header":         {wrong.do("GET", target, "", c.key...), 403, "customer-key:[redacted]"},
			"source":         {wrong.do("PUT", target, "", append(c.source, request.CopySourceHeader+": ssec-errors/b")...), 403, "customer-key:[redacted]"},
			"query":          {wrong.do("GET", target+"?"+ssec.Prefix+"Key="+escaped+"&z=kept", ""), 403, "Key=[redacted]&amp;z=kept"},
			"version 2":      {d.send(version2), 403, "customer-key:[redacted]"},
			"conflict":       {d.do("GET", target+"?"+field+"="+escaped, "", newCustomer().key...), 400, "conflicts"},
			"unsigned query": {d.send(d.request("PUT", target+"?"+field+"="+escaped, "")), 400, "not signed"},
			"form signature": {wrong.form(complete, "x", map[string]string{"key": "a", field: c.text}), 403, "SignatureDoesNotMatch"},
			"form condition": {d.form(policy(""), "x", map[string]string{"key": "a", field: "other"}), 403, "Policy Condition failed"},
		} {
			if r.got.status != r.status || !strings.Contains(r.got.body, r.text) {
				t.Errorf("%s: got %d %.900q, want %d with %q", name, r.got.status, r.got.body, r.status, r.text)
			}
			for _, secret := range []string{c.text, c.md5, escaped, fmt.Sprintf("% x", c.text), base64.StdEncoding.EncodeToString([]byte(complete))} {
				if strings.Contains(r.got.body, secret) {
					t.Errorf("%s: the response contains %.20q", name, secret)
				}
			}
		}
	})
}

// The policy of a form does not cover headers. Ignoring these headers would store plain text.
func TestFormRefusesEncryptionHeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newSecureDoor(t)
		d.bucket("sse-form-headers")
		for _, headers := range [][]string{useS3, useKMS, newCustomer().key} {
			d.want(d.postFile("sse-form-headers", "secret", map[string]string{"key": "a"}, headers...), 400, "form field")
		}
		d.want(d.do("HEAD", "/sse-form-headers/a", ""), 404, "")
	})
}

// A client repeats a completion whose response was lost. The upload's headers are gone by then.
func TestCompletionCanBeRepeatedUnderEncryptionPolicy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sse-repeat")
		const target = "/sse-repeat/a"
		plain := d.begun(target)
		plainPart := d.part(target, plain, 1, "plain")
		d.want(d.do("PUT", "/sse-repeat?policy", `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject",
		"Resource":"arn:aws:s3:::sse-repeat/*","Condition":{"Null":{"s3:x-amz-server-side-encryption":"true"}}}]}`), 204, "")
		id := d.begun(target, useS3...)
		body := complete(d.part(target, id, 1, "secret"))
		first := d.encrypted(d.do("POST", target+"?uploadId="+id, body), useS3...)
		d.want(d.encrypted(d.do("POST", target+"?uploadId="+id, body), useS3...), 200, first.body)
		d.want(d.do("POST", target+"?uploadId="+plain, complete(plainPart)), 403, "explicit deny")
		d.want(d.do("POST", target+"?uploadId=unknown", body), 404, "NoSuchUpload")
		d.holds(target, "secret")
	})
}
