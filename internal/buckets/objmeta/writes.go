package objmeta

import (
	"net/http"
	"strconv"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Expected is the precondition of a conditional put or delete.
type Expected struct {
	Absent   bool
	ETag     string // empty: no condition; "*": the object must exist
	Size     string
	Modified *time.Time // Modified is nil if there is no condition on the time. It is a pointer because a client can send the zero time.
	Missing  error      // Missing is the error if the object does not exist. If Missing is nil, a missing object meets the condition.
}

// ExpectedBy parses the conditional headers of a put. It returns nil if there are none.
func ExpectedBy(h http.Header) (*Expected, error) {
	none, match := h.Values("If-None-Match"), h.Values("If-Match")
	switch {
	case none == nil && match == nil:
		return nil, nil
	case none != nil && match != nil:
		return nil, s3err.Header("If-Match,If-None-Match", "Multiple conditional request headers present in the request")
	case none != nil && none[0] != "*":
		return nil, s3err.Header("If-None-Match", `We don\'t accept the provided value of If-None-Match header for this API`)
	case none != nil:
		return &Expected{Absent: true}, nil
	}
	return &Expected{ETag: match[0], Missing: s3err.NoSuchKey}, nil
}

// ExpectedByDelete parses the conditions of DeleteObject. It returns nil if there are none.
func ExpectedByDelete(etag, size, modified string) (*Expected, error) {
	if etag == "" && size == "" && modified == "" {
		return nil, nil
	}
	e := &Expected{ETag: etag, Size: size, Missing: s3err.NoSuchKey}
	if modified != "" {
		at, err := http.ParseTime(modified)
		if err != nil {
			at, err = time.Parse(time.RFC3339, modified)
		}
		if err != nil {
			return nil, s3err.InvalidArgument.With("%.50q is not a valid HTTP date or RFC 3339 time", modified)
		}
		e.Modified = &at
	}
	return e, nil
}

// Condition returns e.Validate, or nil if e is nil.
func (e *Expected) Condition() func(*client.Info, *Attributes) error {
	if e == nil {
		return nil
	}
	return e.Validate
}

// Validate fails unless an object meets the precondition. info is nil if the object does not exist. An
// object with appends never meets it, because the object has no version for a compare-and-set.
func (e *Expected) Validate(info *client.Info, a *Attributes) error {
	switch {
	case info == nil:
		return e.Missing
	case e.Absent:
		return unmet("", "If-None-Match")
	case info.Appends > 0 || e.ETag != "" && !containsETag(e.ETag, a.ETag(info)):
		return unmet("", "If-Match")
	case e.Size != "" && e.Size != strconv.FormatInt(info.Size, 10):
		return unmet("", "If-Match-Size")
	case e.Modified != nil && !e.Modified.Truncate(time.Second).Equal(a.Modified(info).Truncate(time.Second)):
		return unmet("", "If-Match-Last-Mod-Time")
	}
	return nil
}
