package bucketadmin

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/xml"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/oldversions"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Lifecycle is a bucket's lifecycle configuration. Adding or removing a rule leaves the stored text of the
// other rules as it is.
type Lifecycle struct {
	Rules []s3xml.LifecycleRule
	// Version is the version of the record that was read. It is zero if the bucket had no rules.
	Version foci.Version

	bucket string
	text   []byte
}

// ReadLifecycle reads a bucket's lifecycle configuration, which may have no rules. It requires
// administrator rights.
func ReadLifecycle(ctx context.Context, s *client.Session, bucket string) (*Lifecycle, error) {
	l := &Lifecycle{bucket: bucket}
	r, err := s.Get(ctx, reserved.Name(reserved.Lifecycle, bucket), client.GetOptions{})
	if foci.KindOf(err) == foci.NotFound {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	l.Version = r.Version
	// A gateway adds rule IDs after it has checked the size, so the record can exceed the limit.
	if l.text, err = io.ReadAll(io.LimitReader(r, 4*reserved.MaxSetting)); err != nil {
		return nil, err
	}
	l.Rules, err = s3xml.ReadStoredLifecycle(bytes.NewReader(l.text))
	return l, err
}

// RequireMigrated fails if gateways do not apply the bucket's rules yet. A preview would then be wrong.
func RequireMigrated(ctx context.Context, s *client.Session, bucket string) error {
	if pending, err := (oldversions.Store{Session: s}).Pending(ctx, bucket); err != nil || !pending {
		return err
	}
	return &foci.Error{Kind: foci.NotReady, Where: "bucket " + bucket, Msg: "the versions that an earlier release stored have not been migrated yet", Fix: "try again in a few minutes"}
}

// Rule is a new lifecycle rule. Its fields are those of [s3xml.LifecycleRule].
type Rule struct {
	ID, Prefix                                            string
	ExpireDays, NoncurrentDays, KeepNoncurrent, AbortDays int
	ExpireMarkers                                         bool
}

// marshal returns the rule's XML element.
func (r *Rule) marshal() ([]byte, error) {
	type expiration struct {
		Days                      int  `xml:",omitempty"`
		ExpiredObjectDeleteMarker bool `xml:",omitempty"`
	}
	type noncurrent struct {
		NoncurrentDays          int `xml:",omitempty"`
		NewerNoncurrentVersions int `xml:",omitempty"`
	}
	type abort struct{ DaysAfterInitiation int }
	out := struct {
		XMLName                        xml.Name `xml:"Rule"`
		ID, Status                     string
		Prefix                         string `xml:"Filter>Prefix"`
		Expiration                     *expiration
		NoncurrentVersionExpiration    *noncurrent
		AbortIncompleteMultipartUpload *abort
	}{ID: r.ID, Status: s3xml.Enabled, Prefix: r.Prefix}
	if out.ID == "" {
		out.ID = "rule-" + strings.ToLower(rand.Text()[:8]) // Add refuses a duplicate.
	}
	if e := (expiration{r.ExpireDays, r.ExpireMarkers}); e != (expiration{}) {
		out.Expiration = &e
	}
	if n := (noncurrent{r.NoncurrentDays, r.KeepNoncurrent}); n != (noncurrent{}) {
		out.NoncurrentVersionExpiration = &n
	}
	if r.AbortDays != 0 {
		out.AbortIncompleteMultipartUpload = &abort{r.AbortDays}
	}
	return xml.Marshal(out)
}

const emptyLifecycle = `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></LifecycleConfiguration>`

// Add appends a rule. The result must pass the checks of PutBucketLifecycleConfiguration.
func (l *Lifecycle) Add(r *Rule) error {
	element, err := r.marshal()
	if err != nil {
		return err
	}
	text := l.text
	if len(l.Rules) == 0 {
		text = []byte(emptyLifecycle)
	}
	_, end, err := ruleSpans(text)
	if err != nil {
		return err
	}
	text = slices.Concat(text[:end], element, text[end:])
	if len(text) > reserved.MaxSetting {
		return foci.Errorf(foci.Invalid, "the rules would be larger than %d bytes; remove a rule first", reserved.MaxSetting)
	}
	rules, err := s3xml.ReadLifecycle(bytes.NewReader(text))
	if err != nil {
		return err
	}
	if added := rules[len(rules)-1]; added.Filter.Prefix != r.Prefix || r.ID != "" && added.ID != r.ID {
		return foci.Errorf(foci.Invalid, "the rule's name or prefix has a character that XML cannot represent")
	}
	l.text, l.Rules = text, rules
	return nil
}

// Remove removes the rule with index i.
func (l *Lifecycle) Remove(i int) error {
	if i < 0 || i >= len(l.Rules) {
		return foci.Errorf(foci.Invalid, "bucket %s has no lifecycle rule %d", l.bucket, i+1)
	}
	spans, _, err := ruleSpans(l.text)
	if err != nil {
		return err
	}
	if len(spans) != len(l.Rules) {
		return foci.Errorf(foci.Invalid, "the stored rules cannot be edited; replace them with the S3 call PutBucketLifecycleConfiguration")
	}
	l.text, l.Rules = slices.Concat(l.text[:spans[i].from], l.text[spans[i].to:]), slices.Delete(l.Rules, i, i+1)
	return nil
}

// span is a range of bytes.
type span struct{ from, to int64 }

// ruleSpans returns the positions of a configuration's rules, and the offset of its end tag.
func ruleSpans(text []byte) (rules []span, end int64, err error) {
	x := xml.NewDecoder(bytes.NewReader(text))
	for inRoot := false; ; {
		from := x.InputOffset()
		token, err := x.Token()
		switch t := token.(type) {
		case xml.StartElement:
			if inRoot {
				if err = x.Skip(); t.Name.Local == "Rule" {
					rules = append(rules, span{from, x.InputOffset()})
				}
			}
			inRoot = true
		case xml.EndElement:
			return rules, from, nil
		}
		if err != nil {
			return nil, 0, foci.Errorf(foci.Invalid, "the stored rules cannot be edited; replace them with the S3 call PutBucketLifecycleConfiguration: %w", err)
		}
	}
}

// Save stores the rules, and defines the job that applies them.
// It fails with PreconditionFailed if the stored rules have changed since they were read.
func (l *Lifecycle) Save(ctx context.Context, s *client.Session) error {
	settings := catalog.New(s, time.Now)
	if len(l.Rules) == 0 {
		return settings.RemoveIf(ctx, l.bucket, catalog.Lifecycle, l.Version)
	}
	if _, err := s.StatBucket(ctx, l.bucket); err != nil {
		return err
	}
	if err := s.CheckWritable(ctx, l.bucket); err != nil { // The bucket of a file system cannot have rules.
		return err
	}
	return settings.StoreIf(ctx, l.bucket, catalog.Lifecycle, l.text, l.Version)
}
