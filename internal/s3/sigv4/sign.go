package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Sign adds an Authorization header to a request, as an S3 client does. payload is the hash of the
// body in hexadecimal, or "" for a body that is not signed.
func Sign(r *http.Request, access, secret, payload string, now time.Time) {
	if payload == "" {
		payload = unsigned
	}
	at := now.UTC().Format(timestamp)
	r.Header.Set("X-Amz-Date", at)
	r.Header.Set("X-Amz-Content-Sha256", payload)
	if r.Host == "" {
		r.Host = r.URL.Host
	}
	c := &Claim{AccessKey: access, date: at[:8], region: "us-east-1", time: at, payload: payload, headers: []string{"host"}}
	for name := range r.Header {
		if name = strings.ToLower(name); strings.HasPrefix(name, "x-amz-") {
			c.headers = append(c.headers, name)
		}
	}
	slices.Sort(c.headers)
	text, _ := c.canonical(r) // fails for a malformed query, which the server refuses
	sum := sha256.Sum256([]byte(text))
	own := sign(c.signingKey(secret), algorithm+"\n"+c.time+"\n"+c.scopeText()+"\n"+hex.EncodeToString(sum[:]))
	r.Header.Set("Authorization", algorithm+" Credential="+access+"/"+c.scopeText()+",SignedHeaders="+strings.Join(c.headers, ";")+",Signature="+hex.EncodeToString(own))
}

// SignPolicy signs a base64-encoded POST policy and returns the form fields that carry the signature.
func SignPolicy(policy, access, secret string, now time.Time) map[string]string {
	at := now.UTC().Format(timestamp)
	c := &Claim{date: at[:8], region: "us-east-1"}
	return map[string]string{
		"policy": policy, "x-amz-algorithm": algorithm, "x-amz-credential": access + "/" + c.scopeText(), "x-amz-date": at,
		"x-amz-signature": hex.EncodeToString(sign(c.signingKey(secret), policy)),
	}
}
