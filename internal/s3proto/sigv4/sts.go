package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// ParseSTS is [Parse] for a request to the service "sts". The signature of such a request always covers the
// body, which the caller has read. ParseSTS does not accept version 2, which would not cover the parameters.
func ParseSTS(r *http.Request, query url.Values, body []byte, now time.Time) (c *Claim, err error) {
	var expires time.Duration
	switch {
	case r.Header.Get("Authorization") != "":
		c, err = parseHeader(r.Header, true)
	case query.Has("X-Amz-Algorithm"):
		if !query.Has("X-Amz-Expires") { // The AWS SDK for Go presigns STS calls without a lifetime.
			query = maps.Clone(query)
			query.Set("X-Amz-Expires", strconv.Itoa(int(maxSkew.Seconds())))
		}
		c, expires, err = parseQuery(query, true)
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	c.payload, c.Token = hashOf(body), tokenOf(r.Header, query)
	return c, c.checkTime(now, expires)
}

func hashOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}
