package s3xml

import (
	"cmp"
	"encoding/xml"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// LifecycleRule says when objects of a bucket expire. An action field is zero if the rule lacks
// that action.
type LifecycleRule struct {
	ID      string
	Enabled bool
	Filter  LifecycleFilter

	ExpireDays     int       // ExpireDays is the age at which a current version expires.
	ExpireDate     time.Time // ExpireDate is when all current versions expire.
	ExpireMarkers  bool      // ExpireMarkers removes delete markers that are the only version of their key.
	NoncurrentDays int       // NoncurrentDays is how long a version is kept after its successor was created.
	KeepNoncurrent int       // KeepNoncurrent is how many noncurrent versions of each key stay, whatever their age.
	AbortDays      int       // AbortDays is the age at which an open multipart upload is aborted.

	// Problem is why the rule must be refused, or nil. A rule with a problem is interpreted so that it
	// deletes as little as possible, which usually means that it is disabled.
	Problem error
}

// LifecycleFilter selects the objects that meet all of its conditions.
type LifecycleFilter struct {
	Prefix      string
	Tags        []Tag
	LargerThan  []int64
	SmallerThan []int64
}

const maxLifecycleRules = 1000

// ReadLifecycle reads the body of PutBucketLifecycleConfiguration. It refuses every element
// that is unknown or ambiguous, because ignoring one could widen what a rule deletes.
func ReadLifecycle(r io.Reader) ([]LifecycleRule, error) {
	rules, err := ReadStoredLifecycle(r)
	for i := range rules {
		err = cmp.Or(err, rules[i].Problem)
	}
	return rules, cmp.Or(err, checkRuleIDs(rules))
}

// ReadStoredLifecycle reads a configuration that may have been stored without the checks of
// [ReadLifecycle]. It reports an invalid rule in [LifecycleRule.Problem] instead of failing.
func ReadStoredLifecycle(r io.Reader) ([]LifecycleRule, error) {
	var rules []LifecycleRule
	var stray error
	err := read(r, "LifecycleConfiguration", func(x *xml.Decoder, start *xml.StartElement) error {
		if start.Name.Local != "Rule" {
			stray = s3err.MalformedXML.With("<%s> is not allowed in <LifecycleConfiguration>; move it into a <Rule> or remove it", foci.Clip(start.Name.Local))
			return x.Skip()
		}
		if len(rules) == maxLifecycleRules {
			return s3err.MalformedXML.With("a lifecycle configuration has at most %d rules", maxLifecycleRules)
		}
		var e element
		if err := x.DecodeElement(&e, start); err != nil {
			return err
		}
		rules = append(rules, parseRule(&e))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(rules) == 0 {
		return nil, s3err.MalformedXML.With("a lifecycle configuration needs at least one <Rule>")
	}
	if stray != nil { // The stray element may have been meant to restrict any of the rules.
		for i := range rules {
			rules[i].disable(stray)
		}
	}
	return rules, nil
}

var ruleSchema = schema{
	"Rule":                           {"ID", "Status", "Prefix", "Filter", "Expiration", "NoncurrentVersionExpiration", "AbortIncompleteMultipartUpload"},
	"Filter":                         {"Prefix", "Tag*", "ObjectSizeGreaterThan", "ObjectSizeLessThan", "And"},
	"And":                            {"Prefix", "Tag*", "ObjectSizeGreaterThan", "ObjectSizeLessThan"},
	"Tag":                            {"Key", "Value"},
	"Expiration":                     {"Days", "Date", "ExpiredObjectDeleteMarker"},
	"NoncurrentVersionExpiration":    {"NoncurrentDays", "NewerNoncurrentVersions"},
	"AbortIncompleteMultipartUpload": {"DaysAfterInitiation"},
}

func parseRule(e *element) LifecycleRule {
	status := e.child("Status").text()
	r := LifecycleRule{ID: e.child("ID").text(), Enabled: status == Enabled}
	if e.child("Transition") != nil || e.child("NoncurrentVersionTransition") != nil {
		r.disable(s3err.NotImplemented("a transition to another storage class"))
	}
	if err := ruleSchema.check(e); err != nil {
		r.disable(err)
	}
	if !r.Enabled && status != "Disabled" {
		r.disable(s3err.MalformedXML.With("<Status> must be Enabled or Disabled"))
	}
	r.parseFilter(e)
	r.parseActions(e)

	f := &r.Filter
	if r.AbortDays > 0 && len(f.Tags)+len(f.LargerThan)+len(f.SmallerThan) > 0 {
		r.AbortDays = 0
		r.recordProblem(s3err.InvalidRequest.With("<AbortIncompleteMultipartUpload> cannot be filtered by tag or size; give it a rule of its own"))
	}
	if r.ExpireMarkers && len(f.Tags) > 0 {
		r.recordProblem(s3err.InvalidRequest.With("<ExpiredObjectDeleteMarker> cannot be filtered by tag, because delete markers have no tags; give it a rule of its own"))
	}
	return r
}

// recordProblem records a problem with a rule. It does not disable the rule, so call it directly only
// if the rule can still be applied safely.
func (r *LifecycleRule) recordProblem(err error) { r.Problem = cmp.Or(r.Problem, err) }

// disable records a problem that makes the rule's intent unclear, and disables the rule.
func (r *LifecycleRule) disable(err error) {
	r.Enabled = false
	r.recordProblem(err)
}

// parseFilter combines the conditions in Rule, Filter and And. An object must meet all of them.
func (r *LifecycleRule) parseFilter(rule *element) {
	filter := rule.child("Filter")
	if filter != nil && rule.child("Prefix") != nil {
		r.recordProblem(s3err.MalformedXML.With("a rule cannot have both <Prefix> and <Filter>; move the prefix into the filter"))
	}
	and := filter.child("And")
	if and != nil && slices.ContainsFunc(filter.Children, isCondition) {
		r.recordProblem(s3err.MalformedXML.With("a filter cannot have conditions beside <And>; move them into it"))
	}
	for _, e := range slices.Concat(rule.children(), filter.children(), and.children()) {
		r.addCondition(e)
	}
}

func isCondition(e *element) bool { return e.name() != "And" && (e.name() != "Prefix" || e.Text != "") }

func (r *LifecycleRule) addCondition(e *element) {
	f := &r.Filter
	switch e.name() {
	case "Prefix":
		if strings.HasPrefix(e.Text, f.Prefix) {
			f.Prefix = e.Text
		} else if !strings.HasPrefix(f.Prefix, e.Text) {
			r.disable(s3err.MalformedXML.With("the rule has two prefixes that no key can match together; remove one"))
		}
	case "Tag":
		tag := Tag{e.child("Key").text(), e.child("Value").text()}
		if tag.Key == "" {
			r.disable(s3err.MalformedXML.With("a <Tag> needs a <Key>"))
		}
		f.Tags = append(f.Tags, tag)
	case "ObjectSizeGreaterThan":
		f.LargerThan = append(f.LargerThan, r.number(e, 64))
	case "ObjectSizeLessThan":
		f.SmallerThan = append(f.SmallerThan, r.number(e, 64))
	}
}

func (r *LifecycleRule) parseActions(rule *element) {
	expiration, noncurrent, abort := rule.child("Expiration"), rule.child("NoncurrentVersionExpiration"), rule.child("AbortIncompleteMultipartUpload")
	if expiration == nil && noncurrent == nil && abort == nil {
		r.disable(s3err.MalformedXML.With("a rule needs an action, such as <Expiration>"))
	}
	if expiration != nil {
		r.parseExpiration(expiration)
	}
	r.NoncurrentDays = int(r.number(noncurrent.child("NoncurrentDays"), 32))
	r.KeepNoncurrent = int(r.number(noncurrent.child("NewerNoncurrentVersions"), 32))
	r.AbortDays = int(r.number(abort.child("DaysAfterInitiation"), 32))
	if noncurrent != nil && !r.ExpiresNoncurrent() {
		r.disable(s3err.InvalidArgument.With("<NoncurrentDays> or <NewerNoncurrentVersions> must be a positive integer"))
	}
	if abort != nil && r.AbortDays == 0 {
		r.disable(s3err.InvalidArgument.With("<DaysAfterInitiation> must be a positive integer"))
	}
}

// ExpiresNoncurrent reports whether the rule deletes noncurrent versions. As in MinIO, a rule that only says how many
// versions to keep deletes all other noncurrent versions regardless of their age.
func (r *LifecycleRule) ExpiresNoncurrent() bool { return r.NoncurrentDays > 0 || r.KeepNoncurrent > 0 }

// parseExpiration treats zero days, an empty date and "false" as absent, because some clients
// write every field. As in S3, an element that is empty or holds only "false" expires nothing.
func (r *LifecycleRule) parseExpiration(e *element) {
	given := 0
	if r.ExpireDays = int(r.number(e.child("Days"), 32)); r.ExpireDays > 0 {
		given++
	}
	if date := strings.TrimSpace(e.child("Date").text()); date != "" {
		at, err := time.Parse(time.RFC3339, date)
		if err != nil || at.Unix() <= 0 || !at.Equal(at.Truncate(24*time.Hour)) {
			r.disable(s3err.InvalidArgument.With("'Date' must be at midnight GMT and after 1970-01-01, such as 2030-01-01T00:00:00Z"))
		}
		r.ExpireDate = at.UTC()
		given++
	}
	markers, err := strconv.ParseBool(cmp.Or(strings.TrimSpace(e.child("ExpiredObjectDeleteMarker").text()), "false"))
	if err != nil {
		r.disable(s3err.MalformedXML.With("<ExpiredObjectDeleteMarker> must be true or false"))
	}
	if r.ExpireMarkers = markers; markers {
		given++
	}
	inactive := given == 0 && e.child("Days") == nil && e.child("Date") == nil
	if given == 0 && e.child("Days") != nil {
		r.disable(s3err.InvalidArgument.With("'Days' for Expiration action must be a positive integer"))
	}
	if given != 1 && !inactive {
		r.disable(s3err.MalformedXML.With("<Expiration> needs exactly one of <Days>, <Date> and <ExpiredObjectDeleteMarker>"))
	}
}

// number returns the non-negative integer in an element, or zero if the element is absent.
func (r *LifecycleRule) number(e *element, bits int) int64 {
	if e == nil {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(e.Text), 10, bits)
	if err != nil {
		r.disable(s3err.MalformedXML.With("<%s> must be a %d-bit integer, not %q", e.name(), bits, foci.Clip(e.Text)))
	} else if n < 0 {
		r.disable(s3err.InvalidArgument.With("<%s> must not be negative", e.name()))
	}
	return n
}
