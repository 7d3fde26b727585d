package importer

import (
	"bytes"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

const sourceRules = `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
<Rule><ID>a&amp;b</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter><Expiration><Days>1</Days></Expiration>
  <Transition><Days>30</Days><StorageClass>GLACIER</StorageClass></Transition></Rule>
<Rule><Status>Disabled</Status><Filter/><Expiration><Days>2</Days></Expiration></Rule>
<Rule><ID>unknown</ID><Status>Enabled</Status><Filter><Owner>anna</Owner></Filter><Expiration><Days>3</Days></Expiration></Rule>
<ExpiryUpdatedAt>2025-01-01T00:00:00Z</ExpiryUpdatedAt></LifecycleConfiguration>`

func TestConvertLifecycle(t *testing.T) {
	for _, keepStatus := range []bool{false, true} {
		text, omitted, err := convertLifecycle([]byte(sourceRules), keepStatus)
		if err != nil {
			t.Fatal(err)
		}
		rules, err := s3xml.ReadLifecycle(bytes.NewReader(text))
		if err != nil || len(rules) != 2 || rules[0].Enabled != keepStatus || rules[1].Enabled || rules[0].ID != "a&b" || rules[0].Filter.Prefix != "logs/" {
			t.Errorf("got %+v, %v", rules, err)
		}
		if len(omitted) != 2 || !strings.Contains(omitted[0], "transitions") || !strings.Contains(omitted[1], "<Owner>") {
			t.Errorf("the omitted parts are %q", omitted)
		}
	}
}

func FuzzConvertLifecycle(f *testing.F) {
	f.Add([]byte(sourceRules))
	f.Fuzz(func(t *testing.T, text []byte) {
		out, _, _ := convertLifecycle(text, false)
		rules, _ := s3xml.ReadStoredLifecycle(bytes.NewReader(out))
		for _, r := range rules {
			if r.Enabled {
				t.Errorf("rule %q is enabled", r.ID)
			}
		}
	})
}
