package notification

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foci-store/foci"
)

// MaxRules is the largest number of rules of one bucket.
const MaxRules = 100

// maxID is the length limit of a rule's ID, in bytes.
const maxID = 255

// The names of the events that Foci sends. A rule selects them with the prefix "s3:".
const (
	Put           = "ObjectCreated:Put"
	Multipart     = "ObjectCreated:CompleteMultipartUpload"
	Delete        = "ObjectRemoved:Delete"
	MarkerCreated = "ObjectRemoved:DeleteMarkerCreated"
	// Gap reports that events may have been lost. Every rule sends it.
	Gap = "Foci:Gap"
)

// The names that select a class of events.
const (
	AllCreated = "s3:ObjectCreated:*"
	AllRemoved = "s3:ObjectRemoved:*"
)

// sentAsPut lists the events that Foci reports as [Put], because an object does not record how it was uploaded.
var sentAsPut = []string{"s3:ObjectCreated:Post", "s3:ObjectCreated:Copy"}

// Rule sends the selected events of a bucket to a destination.
type Rule struct {
	// ID is unique in the bucket, and appears in each event as configurationId.
	ID string `json:"id"`
	// ARN names the destination; see [ParseARN].
	ARN    string   `json:"arn"`
	Events []string `json:"events"`
	Prefix string   `json:"prefix,omitempty"`
	Suffix string   `json:"suffix,omitempty"`
}

// ARN returns the ARN of a destination.
func ARN(name, kind string) string { return "arn:foci:sqs::" + name + ":" + kind }

// ParseARN returns the name and the kind of the destination in arn:foci:sqs:REGION:NAME:KIND. It ignores the region,
// as the gateway does everywhere, and also accepts the partition minio, so that existing scripts work.
func ParseARN(arn string) (name, kind string, err error) {
	f := strings.Split(arn, ":")
	if len(f) != 6 || len(arn) > maxID || !isText(arn) || f[0] != "arn" || f[1] != "foci" && f[1] != "minio" || f[2] != "sqs" || f[4] == "" || f[5] == "" {
		return "", "", invalid("write "+ARN("NAME", "webhook")+" or "+ARN("NAME", "nats")+", with a name from foci destination ls",
			"the ARN %q does not name a destination", foci.Clip(arn))
	}
	return f[4], f[5], nil
}

// Destination returns the name of the rule's destination, or "" if the ARN is not valid.
func (r *Rule) Destination() string {
	name, _, _ := ParseARN(r.ARN)
	return name
}

// UsesMinIOFormat reports whether the rule sends the messages of MinIO instead of those of S3. A MinIO-style ARN comes
// from a setup whose receiver expects that format.
func (r *Rule) UsesMinIOFormat() bool { return strings.HasPrefix(r.ARN, "arn:minio:") }

// Selects reports whether the rule selects the events with a name, such as [Put].
func (r *Rule) Selects(event string) bool {
	class, _, _ := strings.Cut(event, ":")
	return slices.Contains(r.Events, "s3:"+event) || slices.Contains(r.Events, "s3:"+class+":*")
}

// Matches reports whether a key passes the rule's filter.
func (r *Rule) Matches(key string) bool {
	return strings.HasPrefix(key, r.Prefix) && strings.HasSuffix(key, r.Suffix)
}

// Equal reports whether two rules send the same events to the same destination. The ID is part of each event.
func (r *Rule) Equal(o Rule) bool {
	return r.ID == o.ID && r.ARN == o.ARN && r.Prefix == o.Prefix && r.Suffix == o.Suffix && slices.Equal(r.Events, o.Events)
}

// overlaps reports whether two rules could send one event to the same destination.
func (r *Rule) overlaps(o *Rule) bool {
	return r.Destination() == o.Destination() &&
		(strings.HasPrefix(r.Prefix, o.Prefix) || strings.HasPrefix(o.Prefix, r.Prefix)) &&
		(strings.HasSuffix(r.Suffix, o.Suffix) || strings.HasSuffix(o.Suffix, r.Suffix)) &&
		slices.ContainsFunc([]string{Put, Multipart, Delete, MarkerCreated}, func(e string) bool { return r.Selects(e) && o.Selects(e) })
}

// check validates one rule. The ID may be empty.
func (r *Rule) check() error {
	if _, _, err := ParseARN(r.ARN); err != nil {
		return err
	}
	switch {
	case len(r.ID) > maxID || !isText(r.ID):
		return invalid("choose another ID", "the ID of a rule must be at most %d bytes of printable text", maxID)
	case len(r.Prefix) > foci.MaxKeyLen || len(r.Suffix) > foci.MaxKeyLen || !isText(r.Prefix) || !isText(r.Suffix):
		return invalid("shorten the filter", "a prefix or suffix must be at most %d bytes of printable text", foci.MaxKeyLen)
	case len(r.Events) == 0:
		return invalid("select "+AllCreated+" or "+AllRemoved, "the rule selects no events")
	}
	for i, event := range r.Events {
		switch {
		case slices.Index(r.Events, event) != i:
			return invalid("list it once", "the event %s is listed twice", event)
		case slices.Contains([]string{AllCreated, AllRemoved, "s3:" + Put, "s3:" + Multipart, "s3:" + Delete, "s3:" + MarkerCreated}, event):
		case !slices.Contains(sentAsPut, event):
			return invalid("select only events below "+AllCreated+" and "+AllRemoved+", which is --event put,delete in mc",
				"Foci does not send the event %q", foci.Clip(event))
		case !r.Selects(Put):
			return invalid("select s3:"+Put+" too", "Foci reports %s as s3:%s", event, Put)
		}
	}
	return nil
}

// overlapText is part of the protocol: mc event add --ignore-existing looks for exactly this text in the error.
const overlapText = "An object key name filtering rule defined with overlapping prefixes, overlapping suffixes, " +
	"or overlapping combinations of prefixes and suffixes for the same event types"

// Check validates the rules of one bucket, without looking up their destinations. It fails with Invalid.
func Check(rules []Rule) error {
	if len(rules) > MaxRules {
		return invalid("remove a rule", "a bucket can have at most %d notification rules", MaxRules)
	}
	for i := range rules {
		r := &rules[i]
		if err := r.check(); err != nil {
			return err
		}
		for _, earlier := range rules[:i] {
			if r.ID != "" && r.ID == earlier.ID {
				return invalid("give each rule its own ID", "two rules have the ID %q", r.ID)
			}
			if r.overlaps(&earlier) {
				return invalid("narrow or remove one of the rules", "two rules overlap at the destination %s: %s", r.Destination(), overlapText)
			}
		}
	}
	return nil
}

// isText reports whether s survives a round trip through JSON and XML unchanged.
func isText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return unicode.IsControl(r) || r == 0xfffe || r == 0xffff })
}

func invalid(fix, format string, args ...any) error {
	return &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf(format, args...), Fix: fix}
}
