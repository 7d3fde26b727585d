package sigv4

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

func headerError(format string, args ...any) error {
	return s3err.AuthorizationWrong.With("The authorization header is malformed; %s", fmt.Sprintf(format, args...))
}

func queryError(format string, args ...any) error {
	return s3err.AuthorizationQuery.With(format, args...)
}

// parseHeader reads "AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…" and the request's time.
func parseHeader(h http.Header, sts bool) (*Claim, error) {
	text := h.Get("Authorization")
	kind, rest, ok := strings.Cut(text, " ")
	switch {
	case !ok: // The header may hold a token of the HTTP API.
		return nil, s3err.Argument("Authorization", s3err.Redacted, "Authorization header is invalid -- one and only one ' ' (space) required")
	case kind == algorithm:
	case kind == "AWS":
		return nil, s3err.UnsupportedSignature
	case kind == "AWS4-ECDSA-P256-SHA256":
		return nil, s3err.NotImplemented("signature version 4A")
	default:
		return nil, s3err.Argument("Authorization", kind, "Unsupported Authorization Type")
	}
	parts := strings.SplitN(rest, ",", 4)
	if len(parts) != 3 {
		return nil, headerError("the authorization header requires three components: Credential, SignedHeaders, and Signature.")
	}
	given := map[string]string{}
	for _, part := range parts {
		name, value, ok := strings.Cut(strings.TrimSpace(part), "=")
		if !ok {
			return nil, headerError("the authorization component %q is malformed.", part)
		}
		given[name] = value
	}
	for _, name := range [...]string{"Credential", "SignedHeaders", "Signature"} {
		if given[name] == "" {
			return nil, headerError("missing %s.", name)
		}
	}
	c := &Claim{sts: sts, time: h.Get("X-Amz-Date"), signature: given["Signature"], headers: splitSigned(given["SignedHeaders"])}
	if problem := c.scope(given["Credential"]); problem != "" {
		return nil, headerError("%s", problem)
	}
	if len(c.headers) > maxSigned {
		return nil, headerError("the request has more than %d signed headers.", maxSigned)
	}
	if c.time == "" {
		if at, err := http.ParseTime(h.Get("Date")); err == nil {
			c.time = at.UTC().Format(timestamp)
		}
	}
	return c, nil
}

// splitSigned splits a list of signed headers into at most maxSigned+1 names. It counts the names first, because SplitN
// sizes its result by the limit.
func splitSigned(list string) []string {
	return strings.SplitN(list, ";", min(strings.Count(list, ";"), maxSigned)+1)
}

// parseQuery parses the parameters of a presigned URL, and also returns how long the URL is valid.
func parseQuery(q url.Values, sts bool) (*Claim, time.Duration, error) {
	switch a := q.Get("X-Amz-Algorithm"); {
	case a == algorithm:
	case a == "AWS4-ECDSA-P256-SHA256":
		return nil, 0, queryError("X-Amz-Algorithm only supports %q", algorithm)
	default:
		return nil, 0, queryError("X-Amz-Algorithm only supports %q", algorithm+" and AWS4-ECDSA-P256-SHA256")
	}
	for _, name := range [...]string{"X-Amz-Credential", "X-Amz-Signature", "X-Amz-Date", "X-Amz-SignedHeaders", "X-Amz-Expires"} {
		if q.Get(name) == "" {
			return nil, 0, queryError("Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.")
		}
	}
	c := &Claim{sts: sts, Presigned: true, time: q.Get("X-Amz-Date"), signature: q.Get("X-Amz-Signature"), headers: splitSigned(q.Get("X-Amz-SignedHeaders"))}
	if problem := c.scope(q.Get("X-Amz-Credential")); problem != "" {
		return nil, 0, queryError("Error parsing the X-Amz-Credential parameter; %s", problem)
	}
	seconds, err := strconv.ParseInt(q.Get("X-Amz-Expires"), 10, 32)
	switch {
	case err != nil:
		return nil, 0, queryError("X-Amz-Expires should be a number")
	case seconds < 0:
		return nil, 0, queryError("X-Amz-Expires must be non-negative")
	case seconds > maxExpires:
		return nil, 0, queryError("X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than %d seconds", maxExpires)
	case len(c.headers) > maxSigned:
		return nil, 0, queryError("the request has more than %d signed headers", maxSigned)
	}
	return c, time.Duration(seconds) * time.Second, nil
}

// maxRegion limits the length of a region name, because Secrets caches the name.
const maxRegion = 64

// scope parses the credential KEY/DATE/REGION/SERVICE/aws4_request, and accepts any region. It returns a
// description of the problem, or "" if the credential is valid.
func (c *Claim) scope(text string) (problem string) {
	parts := strings.Split(text, "/")
	n := len(parts)
	if n != 5 || parts[0] == "" {
		return `the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".`
	}
	c.AccessKey, c.date, c.region = parts[0], parts[n-4], parts[n-3]
	switch _, err := time.Parse("20060102", c.date); {
	case parts[n-1] != terminal:
		return fmt.Sprintf("incorrect terminal %.50q. This endpoint uses %q.", parts[n-1], terminal)
	case parts[n-2] != c.service():
		return fmt.Sprintf("incorrect service %.50q. This endpoint belongs to %q.", parts[n-2], c.service())
	case len(c.region) > maxRegion:
		return "the region is too long."
	case err != nil:
		return fmt.Sprintf("incorrect date format %.50q. This date in the credential must be in the format \"yyyyMMdd\".", c.date)
	}
	return ""
}
