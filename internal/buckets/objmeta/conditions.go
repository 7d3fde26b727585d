package objmeta

import (
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// CheckConditions evaluates the conditional headers whose names begin with prefix, in the order that RFC 9110
// specifies. It fails with PreconditionFailed or, if prefix is "", possibly with NotModified.
func CheckConditions(h http.Header, prefix string, info *client.Info, a *Attributes) error {
	etag, at := a.ETag(info), a.Modified(info).Truncate(time.Second)
	if match := h.Get(prefix + "If-Match"); match != "" {
		if !containsETag(match, etag) {
			return unmet(prefix, "If-Match")
		}
	} else if since, ok := TimeIn(h, prefix+"If-Unmodified-Since"); ok && at.After(since) {
		return unmet(prefix, "If-Unmodified-Since")
	}
	unchanged, condition := false, "If-None-Match"
	if none := h.Get(prefix + "If-None-Match"); none != "" {
		unchanged = containsETag(none, etag)
	} else if since, ok := TimeIn(h, prefix+"If-Modified-Since"); ok {
		unchanged, condition = !at.After(since), "If-Modified-Since"
	}
	switch {
	case !unchanged:
		return nil
	case prefix != "":
		return unmet(prefix, condition)
	}
	return s3err.NotModified
}

// unmet returns a PreconditionFailed error that names the header whose condition does not hold.
func unmet(prefix, header string) error {
	return s3err.PreconditionFailed.About("Condition", strings.ToLower(prefix)+header)
}

// containsETag reports whether a comma-separated list of ETags contains etag or "*".
func containsETag(list, etag string) bool {
	for one := range strings.SplitSeq(list, ",") {
		one = strings.Trim(strings.TrimPrefix(strings.TrimSpace(one), "W/"), `"`)
		if one == "*" || one == etag {
			return true
		}
	}
	return false
}

// TimeIn parses the time in the named header, and reports whether the header holds a valid time.
func TimeIn(h http.Header, name string) (time.Time, bool) {
	text := h.Get(name)
	if text == "" { // Parsing "" would allocate three errors.
		return time.Time{}, false
	}
	t, err := http.ParseTime(text)
	return t, err == nil
}

// RangeIsOld reports whether an If-Range header does not match the object, so that the range must
// be ignored.
func RangeIsOld(h http.Header, info *client.Info, a *Attributes) bool {
	only := h.Get("If-Range")
	if only == "" {
		return false
	}
	if at, err := http.ParseTime(only); err == nil {
		return info.Appends > 0 || !a.Modified(info).Truncate(time.Second).Equal(at) // A delayed append keeps the time.
	}
	return !containsETag(only, a.ETag(info))
}
