package objmeta

import (
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// The headers that describe the lock of a version.
const (
	LockPrefix        = "X-Amz-Object-Lock-"
	RetainUntilHeader = LockPrefix + "Retain-Until-Date"
	modeHeader        = LockPrefix + "Mode"
	holdHeader        = LockPrefix + "Legal-Hold"
)

// IsLockHeader reports whether [ParseLock] reads a header. name is in canonical form.
func IsLockHeader(name string) bool {
	return name == modeHeader || name == RetainUntilHeader || name == holdHeader
}

// ParseLock returns the lock that the headers of a write ask for. The result is zero if there are no
// such headers. Use [CheckRetainUntil] to validate the date.
func ParseLock(h http.Header) (client.ObjectLock, error) {
	mode, until, hold := h.Get(modeHeader), h.Get(RetainUntilHeader), h.Get(holdHeader)
	wrong := func(name, value, why string) (client.ObjectLock, error) {
		return client.ObjectLock{}, s3err.Argument(strings.ToLower(name), value, "%s", why)
	}
	const both = "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied"
	lock := HoldOf(hold)
	switch {
	case hold != HoldStatus(lock):
		return wrong(holdHeader, hold, "Legal Hold must be either of 'ON' or 'OFF'")
	case mode == "" && until == "":
		return lock, nil
	case until == "":
		return wrong(RetainUntilHeader, "", both)
	case mode == "":
		return wrong(modeHeader, "", both)
	}
	var err error
	if lock.RetainUntil, err = time.Parse(time.RFC3339, until); err != nil {
		return wrong(RetainUntilHeader, until, "The retain until date must be provided in ISO 8601 format")
	}
	if lock.Mode = ModeOf(mode); lock.Mode == "" {
		return wrong(modeHeader, mode, "Unknown wormMode directive.")
	}
	return lock, nil
}

// CheckRetainUntil fails unless a new retention can end at the given time.
func CheckRetainUntil(until, now time.Time) error {
	if !until.After(now) {
		return s3err.Argument(strings.ToLower(RetainUntilHeader), until.Format(time.RFC3339Nano), "The retain until date must be in the future!")
	}
	return nil
}

// ModeOf converts the S3 name of a retention mode. It returns "" for any other text.
func ModeOf(name string) client.RetentionMode {
	switch name {
	case s3xml.Governance:
		return client.Governance
	case s3xml.Compliance:
		return client.Compliance
	}
	return ""
}

// ModeName returns the S3 name of a retention mode.
func ModeName(mode client.RetentionMode) string { return strings.ToUpper(string(mode)) }

// HoldOf returns a lock with the given S3 status of its legal hold. The lock is zero for any other text.
func HoldOf(status string) client.ObjectLock {
	return client.ObjectLock{LegalHold: status == s3xml.HoldOn, HoldReleased: status == s3xml.HoldOff}
}

// HoldStatus returns the S3 status of a legal hold, or "" if the hold was never set.
func HoldStatus(lock client.ObjectLock) string {
	switch {
	case lock.LegalHold:
		return s3xml.HoldOn
	case lock.HoldReleased:
		return s3xml.HoldOff
	}
	return ""
}

// RetainUntil formats the end of a retention. It uses milliseconds, as S3 does, unless the time is more
// precise. A rounded time would shorten the retention if a client sent it back.
func RetainUntil(lock client.ObjectLock) string {
	if lock.RetainUntil.Nanosecond()%int(time.Millisecond) != 0 {
		return lock.RetainUntil.UTC().Format(time.RFC3339Nano)
	}
	return lock.RetainUntil.UTC().Format("2006-01-02T15:04:05.000Z")
}

// ShowRetention sets the headers that describe a retention, if the lock has one.
func ShowRetention(h http.Header, lock client.ObjectLock) {
	if lock.Mode != "" {
		h.Set(modeHeader, ModeName(lock.Mode))
		h.Set(RetainUntilHeader, RetainUntil(lock))
	}
}

// ShowHold sets the header that describes a legal hold, unless the hold was never set.
func ShowHold(h http.Header, lock client.ObjectLock) {
	if status := HoldStatus(lock); status != "" {
		h.Set(holdHeader, status)
	}
}
