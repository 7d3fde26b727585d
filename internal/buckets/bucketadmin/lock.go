package bucketadmin

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// NoRetention is the text of an object lock without a default retention.
const NoRetention = "none"

var retentionPattern = regexp.MustCompile(`^(governance|compliance):([1-9]\d{0,5})([dy])$`)

// ParseRetention parses a default retention, such as compliance:30d, governance:1y or none.
func ParseRetention(text string) (*client.BucketLock, error) {
	if text == NoRetention {
		return new(client.BucketLock), nil
	}
	m := retentionPattern.FindStringSubmatch(text)
	if m == nil {
		return nil, foci.Errorf(foci.Invalid, "%.40q: want a mode with a number of days or years, such as compliance:30d or governance:1y, or none", text)
	}
	lock := &client.BucketLock{Mode: client.RetentionMode(m[1])}
	n, _ := strconv.Atoi(m[2]) // The pattern matches only short numbers.
	if m[3] == "d" {
		lock.Days = n
	} else {
		lock.Years = n
	}
	if lock.Days > 36500 || lock.Years > 100 {
		return nil, foci.Errorf(foci.Invalid, "%s: want at most 36500d or 100y", text)
	}
	return lock, nil
}

// RetentionText formats the default retention of a lock in the syntax of [ParseRetention].
func RetentionText(l *client.BucketLock) string {
	switch {
	case l.Mode == "":
		return NoRetention
	case l.Years > 0:
		return fmt.Sprintf("%s:%dy", l.Mode, l.Years)
	}
	return fmt.Sprintf("%s:%dd", l.Mode, l.Days)
}

// LockText describes a bucket's object lock: off, enabled, or the default retention.
func LockText(l *client.BucketLock) string {
	switch {
	case l == nil:
		return "off"
	case l.Mode == "":
		return "enabled"
	}
	return RetentionText(l)
}

// ErrNoLock is the refusal of a default retention in a bucket without object lock.
var ErrNoLock = foci.Errorf(foci.Invalid, "a default retention needs object lock, which cannot be undone")
