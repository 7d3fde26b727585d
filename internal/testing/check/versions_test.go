package check

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func TestVersions(t *testing.T) {
	seen := func(name string, id int64) Version {
		return Version{Name: name, ID: foci.Version{Time: id}, Content: []string{name}}
	}
	a, b := seen("a", 1), seen("b", 2)
	add := func(name string, outcome Outcome) VersionOp {
		return VersionOp{Action: AddVersion, Name: name, Value: name, Outcome: outcome}
	}
	list := func(all ...Version) VersionOp { return VersionOp{Action: ListVersions, Value: all[0].Name, Seen: all} }
	deleteB := VersionOp{Action: DeleteVersion, Name: "b"}
	for want, ops := range map[string][]VersionOp{
		"":                        {add("b", Unknown), list(b, a), deleteB, list(a)},
		"a is missing":            {add("b", Acknowledged), list(b)},
		"reported to have failed": {add("b", Failed), list(b, a)},
		"b was deleted":           {add("b", Acknowledged), deleteB, list(b, a)},
		"also seen with ID":       {list(a), list(seen("a", 7))},
		"have a higher ID":        {add("b", Acknowledged), list(seen("b", 0), a)},
		"lacks an append":         {{Action: ExtendVersion, Name: "a", Value: "x"}, list(a)},
		"outdated metadata":       {{Action: TagVersion, Name: "a", Value: "x"}, list(a)},
		"not linearizable":        {add("b", Acknowledged), deleteB, {Action: ReadCurrent, Value: "b"}},
	} {
		h := append([]VersionOp{add("a", Acknowledged)}, ops...)
		for i := range h { // one operation after the other
			h[i].Call, h[i].Return = int64(2*i), int64(2*i+1)
		}
		if err := Versions(h); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
