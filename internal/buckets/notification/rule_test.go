package notification

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func TestCheck(t *testing.T) {
	hook, other := ARN("hook", "webhook"), ARN("other", "nats")
	created := []string{AllCreated}
	for _, c := range []struct {
		rules []Rule
		want  string // want is a part of the error, or empty if the rules are valid.
	}{
		{[]Rule{{ARN: "arn:minio:sqs:eu-west-1:hook:webhook", Events: created}}, ""},
		{[]Rule{{ARN: hook, Events: []string{"s3:" + Put, "s3:ObjectCreated:Copy"}}}, ""},
		{[]Rule{{ARN: hook, Events: created}, {ARN: other, Events: created}, {ARN: hook, Events: []string{AllRemoved}}}, ""},
		{[]Rule{{ARN: hook, Events: created, Suffix: ".jpg"}, {ARN: hook, Events: created, Suffix: ".png"}}, ""},
		{[]Rule{{ARN: hook, Events: created, Prefix: "a/"}, {ARN: hook, Events: []string{"s3:" + Multipart}, Prefix: "a/b", Suffix: "c"}}, "overlapping"},
		{[]Rule{{ID: "a", ARN: hook, Events: created}, {ID: "a", ARN: other, Events: created}}, "two rules have the ID"},
		{[]Rule{{ARN: "arn:aws:sqs:us-east-1:123456789012:queue", Events: created}}, "does not name a destination"},
		{[]Rule{{ARN: hook, Events: []string{AllCreated, "s3:ObjectAccessed:*"}}}, "--event put,delete"},
		{[]Rule{{ARN: hook, Events: []string{"s3:ObjectCreated:Copy"}}}, "as s3:ObjectCreated:Put"},
		{[]Rule{{ARN: hook, Events: []string{AllCreated, AllCreated}}}, "twice"},
		{[]Rule{{ARN: hook}}, "no events"},
		{[]Rule{{ID: "\x1b[2J", ARN: hook, Events: created}}, "printable"},
		{[]Rule{{ARN: hook, Events: created, Suffix: "\xff"}}, "printable"},
		{make([]Rule, MaxRules+1), "at most 100"},
	} {
		switch err := Check(c.rules); {
		case err == nil && c.want == "":
		case err == nil || c.want == "" || foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), c.want):
			t.Errorf("%.200v: got %v, want %q", c.rules, err, c.want)
		}
	}
}

// An accepted ARN names the same destination as its canonical form.
func FuzzParseARN(f *testing.F) {
	f.Add("arn:minio:sqs:us-east-1:hook:webhook")
	f.Add("arn:foci:sqs:::")
	f.Fuzz(func(t *testing.T, arn string) {
		name, kind, err := ParseARN(arn)
		if err != nil {
			return
		}
		if n, k, err := ParseARN(ARN(name, kind)); err != nil || n != name || k != kind {
			t.Errorf("%q names %q of kind %q, but its canonical form gives %q, %q, %v", arn, name, kind, n, k, err)
		}
	})
}
