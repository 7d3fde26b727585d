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
	r.Header.Set("X-Amz-Content-Sha256", payload)
	(&Claim{AccessKey: access, payload: payload}).authorize(r, secret, now)
}

// SignSTS is like [Sign] for an STS request with the given body.
func SignSTS(r *http.Request, access, secret string, body []byte, now time.Time) {
	(&Claim{AccessKey: access, sts: true, payload: hashOf(body)}).authorize(r, secret, now)
}

// authorize completes the claim, and writes it into the request's headers.
func (c *Claim) authorize(r *http.Request, secret string, now time.Time) {
	at := now.UTC().Format(timestamp)
	r.Header.Set("X-Amz-Date", at)
	if r.Host == "" {
		r.Host = r.URL.Host
	}
	c.date, c.region, c.time, c.headers = at[:8], "us-east-1", at, []string{"host"}
	for name := range r.Header {
		if name = strings.ToLower(name); strings.HasPrefix(name, "x-amz-") {
			c.headers = append(c.headers, name)
		}
	}
	slices.Sort(c.headers)
	text, _ := c.canonical(r) // fails for a malformed query, which the server refuses
	sum := sha256.Sum256([]byte(text))
	own := sign(c.signingKey(secret), algorithm+"\n"+c.time+"\n"+c.scopeText()+"\n"+hex.EncodeToString(sum[:]))
	r.Header.Set("Authorization", algorithm+" Credential="+c.AccessKey+"/"+c.scopeText()+",SignedHeaders="+strings.Join(c.headers, ";")+",Signature="+hex.EncodeToString(own))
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
