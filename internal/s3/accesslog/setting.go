package accesslog

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// Setting says where the access logs of a bucket go.
type Setting struct {
	TargetBucket string    `json:"target_bucket"`
	TargetPrefix string    `json:"target_prefix,omitempty"`
	KeyFormat    KeyFormat `json:"key_format,omitempty"`
}

// KeyFormat selects the keys of log objects. The empty format has the same effect as [Simple].
type KeyFormat string

// The key formats.
const (
	Simple         KeyFormat = "simple"
	ByEventTime    KeyFormat = "event-time"    // ByEventTime partitions the keys by the day of the requests.
	ByDeliveryTime KeyFormat = "delivery-time" // ByDeliveryTime partitions the keys by the day of the delivery.
)

// Validate fails with Invalid if the setting is malformed for the given source bucket. It sends no request.
func (s *Setting) Validate(bucket string) error {
	switch {
	case foci.ValidateBucket(bucket) != nil || rights.IsReserved(bucket):
		return foci.Errorf(foci.Invalid, "%q is not the name of a bucket that can have access logs", foci.Clip(bucket))
	case foci.ValidateBucket(s.TargetBucket) != nil || rights.IsReserved(s.TargetBucket):
		return badTarget(foci.Clip(s.TargetBucket), "this is not the name of an ordinary bucket", "choose another target")
	case s.KeyFormat != "" && s.KeyFormat != Simple && s.KeyFormat != ByEventTime && s.KeyFormat != ByDeliveryTime:
		return foci.Errorf(foci.Invalid, "key format %q: want %s, %s or %s", foci.Clip(string(s.KeyFormat)), Simple, ByEventTime, ByDeliveryTime)
	case strings.ContainsFunc(s.TargetPrefix, unicode.IsControl):
		return foci.Errorf(foci.Invalid, "the target prefix %q has a control character; remove it", foci.Clip(s.TargetPrefix))
	}
	if err := foci.ValidateKey(s.SampleName(bucket).Key); err != nil {
		return foci.Errorf(foci.Invalid, "the target prefix gives invalid keys, so shorten or correct it: %w", err)
	}
	return nil
}

// newName returns a random name for a log object. day is the start of the day of the object's requests.
func (s *Setting) newName(bucket string, day, now time.Time) foci.Name {
	key, at := s.TargetPrefix, now.UTC()
	if s.KeyFormat == ByEventTime {
		at = day.UTC()
	}
	if s.KeyFormat == ByEventTime || s.KeyFormat == ByDeliveryTime {
		key += iam.AccountID + "/us-east-1/" + bucket + at.Format("/2006/01/02/")
	}
	var unique [8]byte
	_, _ = rand.Read(unique[:]) // never fails
	return foci.Name{Bucket: s.TargetBucket, Key: fmt.Sprintf("%s%s-%X", key, at.Format("2006-01-02-15-04-05"), unique)}
}

// SampleName returns an example name for a log object that is delivered at the current time.
func (s *Setting) SampleName(bucket string) foci.Name {
	now := time.Now()
	return s.newName(bucket, dayOf(now), now)
}

// dayOf returns the start of the day in UTC.
func dayOf(t time.Time) time.Time { return t.UTC().Truncate(24 * time.Hour) }

// record is the stored form of a setting. It is immutable once a Logger has read it.
type record struct {
	Setting
	catalog.LogAuthor
	Owner job.Owner `json:"owner"`
	// OwnerOrigin distinguishes the owner from a later user of the same name; see [account.Users.Origin].
	OwnerOrigin string `json:"owner_origin,omitempty"`
	// TargetMarker distinguishes the target from a later bucket of the same name; see [catalog.Catalog.Marker].
	TargetMarker string `json:"target_marker"`

	text    string // text is the record's content. Equal texts mean equal records.
	version string // version changes whenever the logging setting is written, even if its text is unchanged.
}

// parseRecord decodes the record of a bucket. It fails with Corrupt if the record is malformed.
func parseRecord(bucket string, text []byte) (*record, error) {
	r := &record{text: string(text)}
	err := json.Unmarshal(text, r)
	if err == nil {
		err = r.Validate(bucket)
	}
	if err != nil || r.Owner.Name == "" || r.TargetMarker == "" {
		return nil, &foci.Error{Kind: foci.Corrupt, Where: "bucket " + bucket, Msg: "the stored logging setting is malformed", Fix: "set the bucket's logging again"}
	}
	return r, nil
}

// refusal is a permanent error, which a retry would also return.
type refusal struct {
	cause Cause
	err   error
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

// reason returns the text of the error without its remedy.
func (r *refusal) reason() string {
	e, ok := errors.AsType[*foci.Error](r.err)
	if !ok {
		return r.Error()
	}
	return (&foci.Error{Kind: e.Kind, Where: e.Where, Msg: e.Msg}).Error()
}

func badTarget(bucket, why, fix string) error {
	return &refusal{NoTarget, &foci.Error{Kind: foci.Invalid, Where: fmt.Sprintf("target bucket %q", bucket), Msg: why, Fix: fix}}
}

func denied(format string, args ...any) error {
	return &refusal{Denied, &foci.Error{
		Kind: foci.Denied, Msg: fmt.Sprintf(format, args...),
		Fix: "set the logging as a user who may list the bucket and write to the target prefix",
	}}
}
