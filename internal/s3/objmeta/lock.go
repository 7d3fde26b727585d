package objmeta

import (
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3/s3err"
)

const lockPrefix = "X-Amz-Object-Lock-"

// CheckLock fails if the headers ask to lock the object, because Foci does not support S3 Object Lock.
func CheckLock(h http.Header, now time.Time) error {
	mode, until, hold := h.Get(lockPrefix+"Mode"), h.Get(lockPrefix+"Retain-Until-Date"), h.Get(lockPrefix+"Legal-Hold")
	wrong := func(name, value, why string) error {
		return s3err.Argument(strings.ToLower(lockPrefix)+name, value, "%s", why)
	}
	const both = "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied."
	at, err := time.Parse(time.RFC3339, until)
	switch {
	case mode == "" && until == "" && hold == "":
		return nil
	case hold != "" && hold != "ON" && hold != "OFF":
		return wrong("legal-hold", hold, "Legal Hold must be either of 'ON' or 'OFF'")
	case mode == "" && until == "":
	case until == "":
		return wrong("retain-until-date", "", both)
	case mode == "":
		return wrong("mode", "", both)
	case err != nil:
		return wrong("retain-until-date", until, "The retain until date must be provided in ISO 8601 format")
	case at.Before(now):
		return wrong("retain-until-date", until, "The retain until date must be in the future!")
	case mode != "COMPLIANCE" && mode != "GOVERNANCE":
		return wrong("mode", mode, "Unknown wormMode directive.")
	}
	return s3err.NoLock
}
