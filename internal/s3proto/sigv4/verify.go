package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Verify fails unless one of the secrets has signed the request. Several secrets are valid during a
// key rotation.
func (c *Claim) Verify(r *http.Request, secrets *Secrets) error {
	if c.Version2 {
		return c.verifyV2(secrets)
	}
	if err := c.checkSigned(r); err != nil {
		return err
	}
	err := c.verifyCanonical(r, secrets)
	if err != nil && c.Presigned && !c.sts && c.payload != unsigned && r.Header.Get("X-Amz-Content-Sha256") == "" {
		// The payload hash is in the signed query. Some signers also end the canonical request
		// with that hash, and others with UNSIGNED-PAYLOAD. The body is verified in both cases.
		other := *c
		other.payload = unsigned
		err = other.verifyCanonical(r, secrets)
		c.key = other.key
	}
	return err
}

func (c *Claim) verifyCanonical(r *http.Request, secrets *Secrets) error {
	canonical, err := c.canonical(r)
	if err != nil {
		return err
	}
	sum := sha256.Sum256([]byte(canonical))
	text := algorithm + "\n" + c.time + "\n" + c.scopeText() + "\n" + hex.EncodeToString(sum[:])
	for _, key := range secrets.keysFor(c) {
		if equal(c.signature, sign(key, text)) {
			c.key = key
			return nil
		}
	}
	canonical = s3err.Redact(canonical[:min(len(canonical), maxShown)])
	return c.mismatch(text).About("CanonicalRequest", canonical).About("CanonicalRequestBytes", fmt.Sprintf("% x", canonical))
}

// maxShown limits the canonical request in an error. A request can list one header many times as
// signed, which makes its canonical form far larger than the request.
const maxShown = 16 << 10

// mismatch returns SignatureDoesNotMatch with the string to sign, so that the client can compare it
// with its own.
func (c *Claim) mismatch(text string) *s3err.Fault {
	text = s3err.Redact(text)
	return s3err.SignatureDoesNotMatch.About("AWSAccessKeyId", c.AccessKey).About("StringToSign", text).
		About("SignatureProvided", c.signature).About("StringToSignBytes", fmt.Sprintf("% x", text))
}

// checkSigned fails if Host or an x-amz-* header is not signed. Such headers change what a request
// does, and could have been added in transit. With an Authorization header, the payload hash is exempt, because it
// always ends the canonical request.
func (c *Claim) checkSigned(r *http.Request) error {
	if !slices.Contains(c.headers, "host") {
		return s3err.AccessDenied.With("the Host header is not signed")
	}
	var free []string
	for name, values := range r.Header {
		name = strings.ToLower(name)
		isPayloadHash := name == "x-amz-content-sha256" && !c.sts && !c.Presigned && slices.Equal(values, []string{c.payload})
		if strings.HasPrefix(name, "x-amz-") && !isPayloadHash && !slices.Contains(c.headers, name) {
			free = append(free, name)
		}
	}
	if free == nil {
		return nil
	}
	slices.Sort(free)
	return s3err.AccessDenied.With("There were headers present in the request which were not signed").About("HeadersNotSigned", strings.Join(free, ", "))
}

// service returns the name of the service in the signature's scope. The signing key depends on that name, so a
// signature for one service is not valid for the other.
func (c *Claim) service() string {
	if c.sts {
		return "sts"
	}
	return "s3"
}

func (c *Claim) scopeText() string {
	return c.date + "/" + c.region + "/" + c.service() + "/" + terminal
}

func (c *Claim) signingKey(secret string) []byte {
	key := []byte("AWS4" + secret)
	for _, text := range [...]string{c.date, c.region, c.service(), terminal} {
		key = sign(key, text)
	}
	return key
}

func sign(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// equal reports whether the hexadecimal signature in text equals the expected bytes. The comparison
// takes constant time.
func equal(text string, want []byte) bool {
	got, err := hex.DecodeString(text)
	return err == nil && hmac.Equal(got, want)
}
