package bucketadmin

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

func FuzzParseRetention(f *testing.F) {
	for _, seed := range []string{"none", "compliance:30d", "governance:100y", "governance:101y", "compliance:0d"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if l, err := ParseRetention(text); err == nil && (RetentionText(l) != text || l.Years > 100 || l.Days > 36500) {
			t.Errorf("%q was parsed as %+v", text, l)
		}
	})
}

const (
	taggedRule = `<Rule><ID>a</ID><Status>Disabled</Status><Filter><And><Prefix>x</Prefix><Tag><Key>k</Key><Value>v</Value></Tag></And></Filter>` +
		`<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration></Rule>`
	twoRules = `<?xml version="1.0"?><LifecycleConfiguration> ` + taggedRule +
		`<!-- </Rule> --><Rule><ID>b</ID><Status>Enabled</Status><Prefix/><Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>`
)

func parsed(text string) (*Lifecycle, error) {
	rules, err := s3xml.ReadStoredLifecycle(strings.NewReader(text))
	return &Lifecycle{Rules: rules, text: []byte(text)}, err
}

func TestEditLifecycle(t *testing.T) {
	l, err := parsed(twoRules)
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range []Rule{
		{},
		{ID: "a", ExpireDays: 1},
		{ExpireDays: -1},
		{KeepNoncurrent: -1},
		{ExpireDays: 1, ExpireMarkers: true},
		{ExpireDays: 1, Prefix: "a\x01"},
		{ExpireDays: 1, Prefix: strings.Repeat("x", 64<<10)},
	} {
		if err := l.Add(&bad); err == nil || string(l.text) != twoRules {
			t.Fatalf("the invalid rule %.80v was added", bad)
		}
	}
	if err := errors.Join(l.Add(&Rule{ID: "c", Prefix: " </Prefix>", ExpireDays: 1, NoncurrentDays: 2, KeepNoncurrent: 3, AbortDays: 4}), l.Remove(1)); err != nil {
		t.Fatal(err)
	}
	want := s3xml.LifecycleRule{ID: "c", Enabled: true, Filter: s3xml.LifecycleFilter{Prefix: " </Prefix>"}, ExpireDays: 1, NoncurrentDays: 2, KeepNoncurrent: 3, AbortDays: 4}
	got, err := s3xml.ReadLifecycle(bytes.NewReader(l.text))
	if err != nil || len(got) != 2 || !reflect.DeepEqual(got[1], want) || !bytes.Contains(l.text, []byte(taggedRule)) {
		t.Errorf("got %s, %v", l.text, err)
	}
}

// FuzzEditLifecycle checks that an edit of a stored configuration leaves the other rules as they are.
func FuzzEditLifecycle(f *testing.F) {
	f.Add(twoRules, 0, "logs/")
	f.Add(`<s:LifecycleConfiguration xmlns:s="x">`+taggedRule+`<Stray/><s:Rule/></s:LifecycleConfiguration>`, 1, "\r<")
	f.Fuzz(func(t *testing.T, text string, i int, prefix string) {
		l, err := parsed(text)
		if err != nil {
			return
		}
		before := slices.Clone(l.Rules)
		if l.Add(&Rule{Prefix: prefix, ExpireDays: 1}) == nil && !reflect.DeepEqual(l.Rules[:len(l.Rules)-1], before) {
			t.Fatalf("adding a rule changed %+v to %+v", before, l.Rules)
		}
		if l.Remove(i) != nil || len(l.Rules) == 0 {
			return
		}
		if again, err := parsed(string(l.text)); err != nil || !reflect.DeepEqual(again.Rules, l.Rules) {
			t.Fatalf("removing rule %d left %s: %v", i, l.text, err)
		}
	})
}
