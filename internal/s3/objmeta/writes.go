package objmeta

import (
	"net/http"
	"strconv"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// Expected is what the object must be that a write replaces or removes.
type Expected struct {
	Absent   bool
	ETag     string // empty: any; "*": any that is there
	Size     string
	Modified time.Time
	Missing  error // the answer when there is none; nil: the condition holds
}

// ExpectedBy reads the conditions of a put; nil: it has none.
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

// ExpectedByDelete reads the conditions of DeleteObject, which hold if there is no object.
func ExpectedByDelete(etag, size, modified string) (*Expected, error) {
	if etag == "" && size == "" && modified == "" {
		return nil, nil
	}
	e := &Expected{ETag: etag, Size: size}
	if modified != "" {
		var err error
		if e.Modified, err = http.ParseTime(modified); err != nil {
			if e.Modified, err = time.Parse(time.RFC3339, modified); err != nil {
				return nil, s3err.InvalidArgument.With("%.50q is no time", modified)
			}
		}
	}
	return e, nil
}

// Condition is Judge, or nil if nothing is expected.
func (e *Expected) Condition() func(*client.Info, *Attributes) error {
	if e == nil {
		return nil
	}
	return e.Judge
}

// Judge fails unless an object is as expected; info is nil if there is none. One with appends never
// is: it has no version by which the write could be judged with it.
func (e *Expected) Judge(info *client.Info, a *Attributes) error {
	unmet := func(name string) error { return s3err.PreconditionFailed.About("Condition", name) }
	switch {
	case info == nil:
		return e.Missing
	case e.Absent:
		return unmet("If-None-Match")
	case info.Appends > 0 || e.ETag != "" && !names(e.ETag, a.ETag(info)):
		return unmet("If-Match")
	case e.Size != "" && e.Size != strconv.FormatInt(info.Size, 10):
		return unmet("If-Match-Size")
	case !e.Modified.IsZero() && !e.Modified.Truncate(time.Second).Equal(a.Modified(info).Truncate(time.Second)):
		return unmet("If-Match-Last-Mod-Time")
	}
	return nil
}
