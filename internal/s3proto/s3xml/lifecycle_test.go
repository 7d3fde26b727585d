package s3xml

import (
	"bytes"
	"crypto/rand"
	"slices"
	"strings"
	"testing"
)

// No input yields an enabled rule whose actions are out of range, and an accepted configuration
// has no rule with a problem.
func FuzzLifecycle(f *testing.F) {
	for _, rule := range []string{
		"<ID/><Expiration><Days>1</Days></Expiration>",
		"<Prefix>a</Prefix><Filter/><Expiration><Days>1</Days></Expiration>",
		"<Filter><And><Tag><Key>a</Key></Tag><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter><Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>",
		"<NoncurrentVersionExpiration><NoncurrentDays>-1</NoncurrentDays></NoncurrentVersionExpiration>",
		"<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
	} {
		f.Add("<LifecycleConfiguration><Rule><Status>Enabled</Status>" + rule + "</Rule></LifecycleConfiguration>")
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, refused := ReadLifecycle(strings.NewReader(text))
		if refused == nil {
			named, err := ReadLifecycle(bytes.NewReader(AddRuleIDs([]byte(text), rand.Text)))
			if err != nil || slices.ContainsFunc(named, func(r LifecycleRule) bool { return r.ID == "" }) {
				t.Errorf("after AddRuleIDs: %+v, %v", named, err)
			}
		}
		rules, err := ReadStoredLifecycle(strings.NewReader(text))
		if err != nil && refused == nil {
			t.Errorf("an accepted configuration cannot be read once stored: %v", err)
		}
		for _, r := range rules {
			if r.Problem != nil && refused == nil {
				t.Errorf("accepted despite %v", r.Problem)
			}
			if r.Enabled && (min(r.ExpireDays, r.NoncurrentDays, r.KeepNoncurrent, r.AbortDays) < 0 || r.ExpireDays > 0 && !r.ExpireDate.IsZero()) {
				t.Errorf("enabled: %+v", r)
			}
		}
	})
}
