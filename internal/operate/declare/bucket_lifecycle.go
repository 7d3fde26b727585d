package declare

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

type lifecycleRule struct {
	ID             string            `yaml:"id"`
	Disabled       bool              `yaml:"disabled,omitempty"`
	Prefix         string            `yaml:"prefix,omitempty"`
	Tags           map[string]string `yaml:"tags,omitempty"`
	LargerThan     *size             `yaml:"larger_than,omitempty"`
	SmallerThan    *size             `yaml:"smaller_than,omitempty"`
	ExpireDays     int               `yaml:"expire_days,omitempty"`
	ExpireDate     string            `yaml:"expire_date,omitempty"`
	ExpireMarkers  bool              `yaml:"expire_markers,omitempty"`
	NoncurrentDays int               `yaml:"noncurrent_days,omitempty"`
	KeepNoncurrent int               `yaml:"keep_noncurrent,omitempty"`
	AbortDays      int               `yaml:"abort_days,omitempty"`
}

func (c *cluster) readLifecycle(ctx context.Context, name string, b *bucket) error {
	rules, err := c.catalog().Rules(ctx, name)
	for i, s := range rules {
		r := lifecycleRule{
			ID: cmp.Or(s.ID, fmt.Sprint("unnamed-", i+1)), Disabled: !s.Enabled, Prefix: s.Filter.Prefix, Tags: map[string]string{},
			ExpireDays: s.ExpireDays, ExpireMarkers: s.ExpireMarkers, NoncurrentDays: s.NoncurrentDays, KeepNoncurrent: s.KeepNoncurrent, AbortDays: s.AbortDays,
		}
		if !s.ExpireDate.IsZero() {
			r.ExpireDate = s.ExpireDate.Format(time.DateOnly)
		}
		if len(s.Filter.LargerThan) > 0 {
			r.LargerThan = new(size(slices.Max(s.Filter.LargerThan)))
		}
		if len(s.Filter.SmallerThan) > 0 {
			r.SmallerThan = new(size(slices.Min(s.Filter.SmallerThan)))
		}
		for _, tag := range s.Filter.Tags {
			if value, repeated := r.Tags[tag.Key]; repeated && value != tag.Value { // No object matches both values.
				r.Disabled, s.Problem = true, invalid("the rule needs two values of one tag")
			}
			r.Tags[tag.Key] = tag.Value
		}
		if s.Problem != nil {
			c.note("lifecycle rule %q of bucket %s is printed as it is applied, not as it was written: %v", r.ID, name, withoutFault(s.Problem))
		}
		b.Lifecycle = append(b.Lifecycle, r)
	}
	return err
}

// ruleXML is the element Rule of PutBucketLifecycleConfiguration.
type ruleXML struct {
	ID, Status string
	Filter     struct {
		Prefix *string
		And    *conditionsXML
	}
	Expiration                     *expirationXML
	NoncurrentVersionExpiration    *noncurrentXML
	AbortIncompleteMultipartUpload *abortXML
}

type conditionsXML struct {
	Prefix                                    string `xml:",omitempty"`
	Tag                                       []s3xml.Tag
	ObjectSizeGreaterThan, ObjectSizeLessThan *int64
}

type expirationXML struct {
	Days                      int    `xml:",omitempty"`
	Date                      string `xml:",omitempty"`
	ExpiredObjectDeleteMarker bool   `xml:",omitempty"`
}

type noncurrentXML struct {
	NoncurrentDays, NewerNoncurrentVersions int `xml:",omitempty"`
}

type abortXML struct{ DaysAfterInitiation int }

// unlessZero returns nil for the zero value, so that XML omits the element.
func unlessZero[T comparable](v T) *T {
	if v == *new(T) {
		return nil
	}
	return &v
}

func (r *lifecycleRule) hasAction() bool {
	return r.ExpireDays+r.NoncurrentDays+r.KeepNoncurrent+r.AbortDays > 0 || r.ExpireDate != "" || r.ExpireMarkers
}

func (r *lifecycleRule) element() ruleXML {
	expiration := expirationXML{Days: r.ExpireDays, ExpiredObjectDeleteMarker: r.ExpireMarkers}
	if r.ExpireDate != "" {
		expiration.Date = r.ExpireDate + "T00:00:00Z"
	}
	x := ruleXML{
		ID: r.ID, Status: s3xml.Enabled, Expiration: unlessZero(expiration), AbortIncompleteMultipartUpload: unlessZero(abortXML{r.AbortDays}),
		NoncurrentVersionExpiration: unlessZero(noncurrentXML{r.NoncurrentDays, r.KeepNoncurrent}),
	}
	if !r.hasAction() { // S3 accepts such a rule, so a printed state can have one.
		x.Expiration = &expiration
	}
	if r.Disabled {
		x.Status = "Disabled"
	}
	if len(r.Tags) == 0 && r.LargerThan == nil && r.SmallerThan == nil {
		x.Filter.Prefix = &r.Prefix
		return x
	}
	x.Filter.And = &conditionsXML{Prefix: r.Prefix, ObjectSizeGreaterThan: (*int64)(r.LargerThan), ObjectSizeLessThan: (*int64)(r.SmallerThan)}
	for _, key := range slices.Sorted(maps.Keys(r.Tags)) {
		x.Filter.And.Tag = append(x.Filter.And.Tag, s3xml.Tag{Key: key, Value: r.Tags[key]})
	}
	return x
}

func (b *bucketChange) planLifecycle(context.Context) error {
	old, next := b.old.Lifecycle, b.next.Lifecycle
	if equal(old, next) {
		return nil
	}
	var setting struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LifecycleConfiguration"`
		Rule    []ruleXML
	}
	for _, r := range next {
		if _, err := time.Parse(time.DateOnly, r.ExpireDate); r.ExpireDate != "" && err != nil {
			return b.refuse("lifecycle", "rule %q: want an expire_date such as 2030-01-31", r.ID)
		}
		if r.ID == "" {
			return b.refuse("lifecycle", "every rule needs an id")
		}
		setting.Rule = append(setting.Rule, r.element())
	}
	when := narrowing
	for _, r := range without(next, old) {
		switch {
		case !r.hasAction():
			b.warn("lifecycle rule %q has no action", r.ID)
		case !r.Disabled:
			b.risk("lifecycle rule %q expires data", r.ID)
			when = expiring
		}
	}
	for _, r := range old {
		if len(next) > 0 && !slices.ContainsFunc(next, func(o lifecycleRule) bool { return o.ID == r.ID }) {
			b.risk("lifecycle rule %q is removed", r.ID)
		}
	}
	return b.planDocument(when, "lifecycle", catalog.Lifecycle, len(next) == 0, setting)
}
