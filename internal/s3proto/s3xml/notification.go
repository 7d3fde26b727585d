package s3xml

import (
	"encoding/xml"
	"io"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Notifications is the response to GetBucketNotificationConfiguration.
type Notifications struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ NotificationConfiguration"`
	Queues  []Queue  `xml:"QueueConfiguration"`
}

// Queue sends the selected events of a bucket to the destination that ARN names.
type Queue struct {
	ID     string     `xml:"Id"`
	ARN    string     `xml:"Queue"`
	Events []string   `xml:"Event"`
	Filter *KeyFilter `xml:"Filter"`
}

// KeyFilter selects keys by their prefix and suffix.
type KeyFilter struct {
	Rules []FilterRule `xml:"S3Key>FilterRule"`
}

// FilterRule is one condition of a [KeyFilter]. Name is "prefix" or "suffix".
type FilterRule struct{ Name, Value string }

// NewKeyFilter returns the filter for a prefix and a suffix, or nil if both are empty.
func NewKeyFilter(prefix, suffix string) *KeyFilter {
	f := new(KeyFilter)
	for _, r := range [...]FilterRule{{"prefix", prefix}, {"suffix", suffix}} {
		if r.Value != "" {
			f.Rules = append(f.Rules, r)
		}
	}
	if f.Rules == nil {
		return nil
	}
	return f
}

// Value returns the value of the rule with the given name, or "". f may be nil.
func (f *KeyFilter) Value(name string) string {
	if f != nil {
		for _, r := range f.Rules {
			if r.Name == name {
				return r.Value
			}
		}
	}
	return ""
}

var queueSchema = schema{
	"QueueConfiguration": {"Id", "Queue", "Event*", "Filter"},
	"Filter":             {"S3Key"},
	"S3Key":              {"FilterRule*"},
	"FilterRule":         {"Name", "Value"},
}

// ReadNotifications reads the body of PutBucketNotificationConfiguration, whose number of rules must not exceed the
// limit argument. It checks the structure, but neither the ARNs nor the names of the events.
func ReadNotifications(r io.Reader, limit int) (queues []Queue, err error) {
	err = read(r, "NotificationConfiguration", func(x *xml.Decoder, start *xml.StartElement) error {
		switch name := start.Name.Local; {
		case name == "TopicConfiguration", name == "CloudFunctionConfiguration", name == "EventBridgeConfiguration":
			return s3err.NotImplemented(name).With("Foci does not implement <%s>. Use a <QueueConfiguration>, whose ARN can name any webhook or NATS destination.", name)
		case name != "QueueConfiguration":
			return errElement(start.Name, "NotificationConfiguration")
		case len(queues) == limit:
			return s3err.InvalidArgument.With("A bucket can have at most %d notification rules.", limit)
		}
		var e element
		if err := x.DecodeElement(&e, start); err != nil {
			return err
		}
		q, err := parseQueue(&e)
		queues = append(queues, q)
		return err
	})
	return queues, err
}

func parseQueue(e *element) (Queue, error) {
	q := Queue{ID: e.child("Id").text(), ARN: strings.TrimSpace(e.child("Queue").text())}
	if err := queueSchema.check(e); err != nil {
		return q, err
	}
	for _, c := range e.Children {
		if c.name() == "Event" {
			q.Events = append(q.Events, strings.TrimSpace(c.Text))
		}
	}
	if q.ARN == "" || q.Events == nil {
		return q, s3err.MalformedXML.With("<QueueConfiguration> needs a <Queue> and at least one <Event>")
	}
	values := map[string]string{}
	for _, rule := range e.child("Filter").child("S3Key").children() {
		name := strings.ToLower(strings.TrimSpace(rule.child("Name").text()))
		if name != "prefix" && name != "suffix" {
			return q, s3err.InvalidArgument.With("The name of a filter rule must be prefix or suffix, not %q.", foci.Clip(name))
		}
		if _, repeated := values[name]; repeated {
			return q, s3err.InvalidArgument.With("A filter can have only one %s rule. Add another <QueueConfiguration> for each further %[1]s.", name)
		}
		values[name] = rule.child("Value").text()
	}
	q.Filter = NewKeyFilter(values["prefix"], values["suffix"])
	return q, nil
}
