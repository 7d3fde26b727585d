package sigv4

import (
	"cmp"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const (
	algorithm = "AWS4-HMAC-SHA256"
	terminal  = "aws4_request"
	timestamp = "20060102T150405Z"

	maxSkew    = 15 * time.Minute // largest allowed difference between a request's time and the server's clock
	maxExpires = 7 * 24 * 60 * 60 // longest lifetime of a presigned URL, in seconds
	maxSigned  = 256              // maximum number of signed headers
)

// These values replace the payload hash in a request that does not declare the hash of its body.
const (
	unsigned         = "UNSIGNED-PAYLOAD"
	streaming        = "STREAMING-"
	unsignedTrailer  = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
	signedChunks     = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	signedWithTrails = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
)

// Claim is the signature information of a request. It must not be trusted until Verify succeeds.
type Claim struct {
	AccessKey string
	// Token is the session token, or "". It is a secret, so keep it out of errors and logs.
	Token     string
	Presigned bool // Presigned reports whether the signature is in the URL.
	Version2  bool // Version2 reports whether the signature is of version 2.

	sts       bool   // sts reports whether the signature must be for the service "sts" instead of "s3".
	date      string // yyyymmdd
	region    string // any region is accepted
	time      string // the request's time, in the format of the constant timestamp
	headers   []string
	signature string
	payload   string // hash of the body in hex, or a keyword that says how the body is signed

	textsV2 []string // textsV2 holds the equivalent strings that a version 2 client may have signed.

	key []byte // key is the signing key, set by Verify.
}

// Parse returns the claim of a request, or nil if the request is not signed. It fails if the claim
// is malformed, is not of version 4, has expired, or is too far from the server's clock.
func Parse(r *http.Request, query url.Values, now time.Time) (*Claim, error) {
	var c *Claim
	var err error
	expires := time.Duration(0)
	switch {
	case r.Header.Get("Authorization") != "":
		if c, err = parseHeader(r.Header, false); err != nil {
			return nil, err
		}
		if c.payload = r.Header.Get("X-Amz-Content-Sha256"); c.payload == "" {
			return nil, s3err.InvalidRequest.With("Missing required header for this request: x-amz-content-sha256")
		}
	case query.Has("X-Amz-Algorithm"):
		if c, expires, err = parseQuery(query, false); err != nil {
			return nil, err
		}
		if c.payload = r.Header.Get("X-Amz-Content-Sha256"); c.payload == "" {
			c.payload = unsigned
		}
	case presignedV2(query):
		return nil, s3err.UnsupportedSignature
	default:
		return nil, nil
	}
	c.Token = tokenOf(r.Header, query)
	if err := c.checkPayload(); err != nil {
		return nil, err
	}
	return c, c.checkTime(now, expires)
}

// TokenHeader is the header, the query parameter and the form field that carries a session token.
const TokenHeader = "X-Amz-Security-Token"

func tokenOf(h http.Header, query url.Values) string {
	return cmp.Or(joined(h, TokenHeader), query.Get(TokenHeader))
}

// Anonymous returns the claim for an unsigned request.
func Anonymous(r *http.Request) (*Claim, error) {
	c := &Claim{payload: cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), unsigned)}
	if c.Streams() && c.payload != unsignedTrailer {
		return nil, s3err.InvalidRequest.With("Anonymous requests don't support this x-amz-content-sha256 value. Please use UNSIGNED-PAYLOAD or STREAMING-UNSIGNED-PAYLOAD-TRAILER.")
	}
	return c, nil
}

func (c *Claim) checkPayload() error {
	switch {
	case c.payload == unsigned, c.payload == unsignedTrailer, c.payload == signedChunks, c.payload == signedWithTrails:
	case strings.HasPrefix(c.payload, streaming):
		return s3err.NotImplemented("the payload encoding " + strconv.Quote(c.payload))
	case !isHash(c.payload):
		return s3err.Argument("x-amz-content-sha256", c.payload, "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER or a valid sha256 value.")
	}
	return nil
}

func isHash(s string) bool {
	return len(s) == 64 && strings.Trim(s, "0123456789abcdef") == ""
}

// checkTime validates the claim's time against the server's clock.
func (c *Claim) checkTime(now time.Time, expires time.Duration) error {
	at, err := time.Parse(timestamp, c.time)
	switch {
	case err != nil:
		return errNoDate
	case !strings.HasPrefix(c.time, c.date) && c.Presigned:
		return queryError("Invalid credential date \"%.20s\". This date is not the same as X-Amz-Date: \"%s\".", c.date, c.time[:8])
	case !strings.HasPrefix(c.time, c.date):
		return headerError("Invalid credential date. Date is not the same as X-Amz-Date.")
	case c.Presigned && now.After(at.Add(expires)):
		return s3err.AccessDenied.With("Request has expired").About("ServerTime", now.UTC().Format(time.RFC3339)).
			About("X-Amz-Expires", int64(expires/time.Second)).About("Expires", at.Add(expires).Format(time.RFC3339))
	case c.Presigned && at.Sub(now) > maxSkew:
		return s3err.AccessDenied.With("Request is not valid yet.")
	case !c.Presigned:
		return checkSkew(c.time, at, now)
	}
	return nil
}

// Age returns the time since the claim was signed. If the claim does not prove that time, Age returns the longest
// duration, so that a limit on the age fails closed. Version 2 has no signing time in a URL or a form. Age also checks
// the signing time against the server's clock and against the signing key's date, because no other code makes those
// checks for a form.
func (c *Claim) Age(now time.Time) time.Duration {
	at, err := time.Parse(timestamp, c.time)
	if err != nil || !strings.HasPrefix(c.time, c.date) || at.Sub(now) > maxSkew {
		return math.MaxInt64
	}
	return max(0, now.Sub(at))
}

var errNoDate = s3err.AccessDenied.With("AWS authentication requires a valid Date or x-amz-date header.")

// checkSkew fails if the request's time, which the client wrote as text, is too far from now.
func checkSkew(text string, at, now time.Time) error {
	if now.Sub(at).Abs() > maxSkew {
		return s3err.SkewedTime.About("RequestTime", text).About("ServerTime", now.UTC().Format(time.RFC3339)).About("MaxAllowedSkewMilliseconds", maxSkew.Milliseconds())
	}
	return nil
}
