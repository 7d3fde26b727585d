package s3xml

import (
	"encoding/xml"
	"errors"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The retention modes and the states of a legal hold.
const (
	Governance = "GOVERNANCE"
	Compliance = "COMPLIANCE"
	HoldOn     = "ON"
	HoldOff    = "OFF"
)

// The longest default retention that S3 accepts.
const (
	maxRetentionDays  = 36500
	maxRetentionYears = 100
)

// LockConfiguration is the response to GetObjectLockConfiguration.
type LockConfiguration struct {
	XMLName           xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ObjectLockConfiguration"`
	ObjectLockEnabled string
	Rule              *LockRule
}

// LockRule holds a bucket's default retention.
type LockRule struct{ DefaultRetention DefaultRetention }

// DefaultRetention is the retention that a new version gets. Either Days or Years is set, unless Mode
// is empty.
type DefaultRetention struct {
	Mode  string
	Days  int `xml:",omitempty"`
	Years int `xml:",omitempty"`
}

// Retention is the response to GetObjectRetention.
type Retention struct {
	XMLName         xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Retention"`
	Mode            string
	RetainUntilDate string
}

// LegalHold is the response to GetObjectLegalHold.
type LegalHold struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LegalHold"`
	Status  string
}

var lockSchema = schema{
	"ObjectLockConfiguration": {"ObjectLockEnabled", "Rule"},
	"Rule":                    {"DefaultRetention"},
	"DefaultRetention":        {"Mode", "Days", "Years"},
	"Retention":               {"Mode", "RetainUntilDate"},
	"LegalHold":               {"Status"},
}

// readLockDocument reads a document with the given root. It refuses unknown and repeated elements and
// stray text, because a misspelled retention would be taken for a request to remove the retention.
func readLockDocument(r io.Reader, root string) (*element, error) {
	e := new(element)
	if err := xml.NewTokenDecoder(&depthLimiter{in: xml.NewDecoder(io.LimitReader(r, maxBody))}).Decode(e); err != nil {
		return nil, s3err.MalformedXML.Because(err)
	}
	if e.name() != root {
		return nil, s3err.MalformedXML.With("the root element must be %s", root)
	}
	if e.child("EventHold") != nil || e.child("EventHoldDuration") != nil || e.child("Rule").child("DefaultRetention").child("DefaultEventHold") != nil {
		return nil, s3err.NotImplemented("an event hold")
	}
	return e, lockSchema.check(e)
}

// value returns the text of a child without the surrounding space, or "" if there is no such child.
func (e *element) value(child string) string { return strings.TrimSpace(e.child(child).text()) }

// ReadLockConfiguration reads the body of PutObjectLockConfiguration. The result is zero if the
// configuration has no default retention.
func ReadLockConfiguration(r io.Reader) (d DefaultRetention, err error) {
	e, err := readLockDocument(r, "ObjectLockConfiguration")
	switch {
	case err != nil:
		return d, err
	case e.value("ObjectLockEnabled") != Enabled:
		return d, s3err.MalformedXML
	case e.child("Rule") == nil:
		return d, nil
	}
	e = e.child("Rule").child("DefaultRetention")
	switch d.Mode = e.value("Mode"); {
	case d.Mode != Governance && d.Mode != Compliance, (e.child("Days") == nil) == (e.child("Years") == nil):
		err = s3err.MalformedXML
	case e.child("Days") != nil:
		d.Days, err = readPeriod(e, "Days", maxRetentionDays)
	default:
		d.Years, err = readPeriod(e, "Years", maxRetentionYears)
	}
	return d, err
}

func readPeriod(e *element, unit string, limit int) (int, error) {
	text := e.value(unit)
	n, err := strconv.Atoi(text)
	switch {
	case err != nil && !errors.Is(err, strconv.ErrRange):
		return 0, s3err.MalformedXML
	case n < 1:
		return 0, s3err.Argument(unit, text, "Default retention period must be a positive integer value.")
	case n > limit:
		return 0, s3err.Argument(unit, text, "Default retention period too large.")
	}
	return n, nil
}

// ReadRetention reads the body of PutObjectRetention. An empty Retention element asks to remove the
// retention, and gives an empty mode.
func ReadRetention(r io.Reader) (mode string, until time.Time, err error) {
	e, err := readLockDocument(r, "Retention")
	if err != nil || len(e.Children) == 0 {
		return "", time.Time{}, err
	}
	mode = e.value("Mode")
	until, err = time.Parse(time.RFC3339, e.value("RetainUntilDate"))
	if err != nil || mode != Governance && mode != Compliance {
		return "", time.Time{}, s3err.MalformedXML
	}
	return mode, until, nil
}

// ReadLegalHold reads the body of PutObjectLegalHold, and returns HoldOn or HoldOff.
func ReadLegalHold(r io.Reader) (status string, err error) {
	e, err := readLockDocument(r, "LegalHold")
	if err != nil {
		return "", err
	}
	if status = e.value("Status"); status != HoldOn && status != HoldOff {
		return "", s3err.MalformedXML
	}
	return status, nil
}
