package s3

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	expireInADay     = "<Expiration><Days>1</Days></Expiration>"
	expireNoncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
	expireMarkers    = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
	abortInADay      = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
	tagA             = "<Tag><Key>a</Key><Value>1</Value></Tag>"
)

// oneRule returns a configuration with one enabled rule.
func oneRule(elements string) string {
	return "<LifecycleConfiguration><Rule><Status>Enabled</Status>" + elements + "</Rule></LifecycleConfiguration>"
}

func (s *sandbox) wantContent(key, query, want string) {
	s.t.Helper()
	if a := s.do("GET", key, query, ""); a.status != 200 || a.body != want {
		s.t.Errorf("GET %.40s?%s: %d %.200s, want %q", key, query, a.status, a.body, want)
	}
}

func TestNoncurrentExpirationKeepsRestoredVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, method := range []string{"DELETE", "PUT"} {
			s := newSandbox(t)
			s.put("null", "kept")
			s.setVersioning("Enabled")
			s.put("versioned", "kept")
			s.must("PUT", "", "lifecycle", oneRule(expireNoncurrent))
			for _, key := range []string{"null", "versioned"} {
				s.must("DELETE", key, "versionId="+versionOf(s.must(method, key, "", "")), "")
			}
			s.runRulesAfter(3)
			s.wantContent("null", "", "kept")
			s.wantContent("versioned", "", "kept")
		}
	})
}

// A version that was restored counts once among the versions to keep, and only while it is noncurrent.
func TestNoncurrentExpirationCountsRestoredVersionOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		oldest := s.put("a", "oldest")
		s.setVersioning("Suspended")
		s.put("a", "restored")
		s.setVersioning("Enabled")
		s.must("DELETE", "a", "versionId="+s.put("a", "x"), "")
		for _, keep := range []string{"1", "2"} {
			s.must("PUT", "", "lifecycle", oneRule(xmlElement("NoncurrentVersionExpiration", "<NoncurrentDays>1</NoncurrentDays>"+xmlElement("NewerNoncurrentVersions", keep))))
			s.runRulesAfter(3)
			s.wantContent("a", "versionId="+oldest, "oldest")
			s.put("a", "x")
		}
	})
}

func TestNoncurrentExpirationUsesLatestTags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		s.must("PUT", "", "lifecycle", oneRule("<Filter>"+tagA+"</Filter>"+expireNoncurrent))
		tagged, untagged := s.put("a", "x", "X-Amz-Tagging: a=1"), s.put("a", "untagged", "X-Amz-Tagging: a=1")
		s.must("DELETE", "a", "versionId="+s.put("a", "x"), "")
		s.must("DELETE", "a", "tagging", "")
		s.put("a", "x")
		s.runRulesAfter(3)
		s.wantContent("a", "versionId="+untagged, "untagged")
		if a := s.do("GET", "a", "versionId="+tagged, ""); a.status != 404 {
			t.Errorf("the tagged version returns %d, want 404", a.status)
		}
	})
}

// A time.Duration overflows after 106,751 days.
func TestLifecycleWithHugeDayCounts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		s.put("a", "x")
		s.put("a", "x")
		s.beginUpload("a")
		before := s.listAll("versions")
		for _, days := range []string{"106752", "999999", "2147483647"} {
			s.must("PUT", "", "lifecycle", oneRule(strings.ReplaceAll(expireInADay+expireNoncurrent+abortInADay, "1", days)))
			s.runRulesAfter(3)
			if after := s.listAll("versions"); !slices.Equal(after, before) || len(s.listAll("uploads")) != 1 {
				t.Fatalf("a rule of %s days left %v of %v, and uploads %v", days, after, before, s.listAll("uploads"))
			}
		}
	})
}

// ambiguousRules are configurations that earlier releases stored. expires lists the keys that
// their narrowest reading removes.
var ambiguousRules = map[string]struct{ text, expires string }{
	"prefix and empty filter":     {oneRule("<Prefix>logs/</Prefix><Filter/>" + expireInADay), "logs/a logs/tagged"},
	"prefix and empty prefix":     {oneRule("<Filter><Prefix></Prefix></Filter><Prefix>logs/</Prefix>" + expireInADay), "logs/a logs/tagged"},
	"empty prefix and filter":     {oneRule("<Prefix/><Filter><Prefix>logs/</Prefix></Filter>" + expireInADay), "logs/a logs/tagged"},
	"prefix and tag filter":       {oneRule("<Prefix>logs/</Prefix><Filter>" + tagA + "</Filter>" + expireInADay), "logs/tagged"},
	"nested prefixes":             {oneRule("<Prefix>logs/a</Prefix><Filter><Prefix>logs/</Prefix></Filter>" + expireInADay), "logs/a"},
	"disjoint prefixes":           {oneRule("<Prefix>logs/</Prefix><Filter><Prefix>other</Prefix></Filter>" + expireInADay), ""},
	"tag beside And":              {oneRule("<Filter>" + tagA + "<And><Prefix>logs/</Prefix></And></Filter>" + expireInADay), "logs/tagged"},
	"size beside And":             {oneRule("<Filter><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan><And><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter>" + expireInADay), ""},
	"And in And":                  {oneRule("<Filter><And><And><Prefix>logs/</Prefix></And></And></Filter>" + expireInADay), ""},
	"misspelled filter":           {oneRule("<filter><Prefix>logs/</Prefix></filter>" + expireInADay), ""},
	"unknown condition":           {oneRule("<Filter><Suffix>.log</Suffix></Filter>" + expireInADay), ""},
	"tag outside the filter":      {oneRule(tagA + expireInADay), ""},
	"filter outside the rule":     {strings.Replace(oneRule(expireInADay), "<Rule>", "<Prefix>logs/</Prefix><Rule>", 1), ""},
	"text in the filter":          {oneRule("<Filter>logs/</Filter>" + expireInADay), ""},
	"attribute":                   {oneRule(`<Filter Prefix="logs/"/>` + expireInADay), ""},
	"element in the prefix":       {oneRule("<Prefix><Value>logs/</Value></Prefix>" + expireInADay), ""},
	"two prefixes":                {oneRule("<Filter><Prefix>logs/</Prefix><Prefix/></Filter>" + expireInADay), ""},
	"two statuses":                {strings.Replace(oneRule(expireInADay), "<Rule>", "<Rule><Status>Disabled</Status>", 1), ""},
	"two day counts":              {oneRule("<Expiration><Days>365</Days><Days>1</Days></Expiration>"), ""},
	"empty size":                  {oneRule("<Filter><ObjectSizeGreaterThan/></Filter>" + expireInADay), ""},
	"negative size":               {oneRule("<Filter><ObjectSizeGreaterThan>-1</ObjectSizeGreaterThan></Filter>" + expireInADay), ""},
	"zero date":                   {oneRule("<Expiration><Date>0001-01-01T00:00:00Z</Date></Expiration>"), ""},
	"misspelled versions to keep": {oneRule(strings.Replace(expireNoncurrent, "<NoncurrentDays>", "<NewerVersions>3</NewerVersions><NoncurrentDays>", 1)), ""},
	"uploads by tag":              {oneRule("<Filter>" + tagA + "</Filter>" + abortInADay + expireInADay), "logs/tagged"},
	"uploads by size":             {oneRule("<Filter><ObjectSizeLessThan>5</ObjectSizeLessThan></Filter>" + abortInADay), ""},
	"markers by tag":              {oneRule("<Filter>" + tagA + "</Filter>" + expireMarkers), ""},
	"valid rule beside a bad one": {strings.Replace(oneRule("<Prefix>other</Prefix>"+expireInADay), "<Rule>", "<Rule><Status>Enabled</Status><Not/>"+expireInADay+"</Rule><Rule>", 1), "other"},
}

func TestAmbiguousLifecycleRules(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for name, c := range ambiguousRules {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				s := newSandbox(t)
				if a := s.do("PUT", "", "lifecycle", c.text); a.status != 400 {
					t.Errorf("the rule gets %d %s, want 400", a.status, a.body)
				}
				s.setVersioning("Enabled")
				for _, key := range []string{"logs/a", "other", "other"} {
					s.put(key, "x")
				}
				s.put("logs/tagged", "x", "X-Amz-Tagging: a=1")
				s.must("DELETE", "marker", "", "")
				s.beginUpload("upload")
				before := s.listAll("versions")

				_, err := s.session.Put(t.Context(), reserved.Name(reserved.Lifecycle, sandboxBucket), strings.NewReader(c.text), int64(len(c.text)), client.PutOptions{})
				s.check(err)
				s.runRulesAfter(3)

				var expired []string
				after := s.listAll("versions")
				for _, r := range before {
					if !slices.Contains(after, r) && !slices.Contains(expired, r.Key) {
						expired = append(expired, r.Key)
					}
				}
				if got := strings.Join(expired, " "); got != c.expires || len(s.listAll("uploads")) != 1 {
					t.Errorf("the stored rule expired %q and left uploads %v, want %q and one upload", got, s.listAll("uploads"), c.expires)
				}
				s.wantContent("", "lifecycle", c.text)
			})
		})
	}
}

func TestLifecycleAcceptsCommonForms(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		for _, text := range []string{
			"\ufeff<?xml version=\"1.0\"?>\r\n" + strings.ReplaceAll(oneRule("<Filter><!-- all --></Filter>"+expireInADay), "><", ">\r\n  <"),
			strings.Replace(oneRule(`<ID>r</ID><Filter xmlns=""/>`+expireInADay), ">", ` xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`, 1),
			oneRule("<Expiration><Days> 1 </Days><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>"),
			oneRule("<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>" + expireNoncurrent),
			oneRule("<Expiration/>" + abortInADay),
			oneRule("<Filter><Prefix/>" + tagA + "</Filter><Expiration><Date>2030-01-01T00:00:00.000Z</Date></Expiration>"),
			oneRule("<Filter><Prefix/><And><Prefix>a</Prefix><Tag><Key>a</Key><Value/></Tag></And></Filter>" + expireInADay),
			oneRule("<Filter><And><Prefix>a</Prefix><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter>" + expireNoncurrent),
		} {
			s.must("PUT", "", "lifecycle", text)
		}
	})
}

// duringRun runs the rules three days later, and calls change at the gateway's nth clock reading.
// It reports false if the run ended before that reading.
func (s *sandbox) duringRun(n int64, change func()) bool {
	var readings atomic.Int64
	onClock := func() {
		if readings.Add(1) == n {
			change()
		}
	}
	s.onClock.Store(&onClock)
	defer s.onClock.Store(nil)
	s.runRulesAfter(3)
	return readings.Load() >= n
}

// The object is overwritten at each point of the run at which the gateway reads its clock.
func TestOverwriteDuringLifecycleRun(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const pastDate = "<Expiration><Date>2019-01-01T00:00:00Z</Date></Expiration>"
		for _, versioning := range []string{"", "Enabled", "Suspended"} {
			for _, action := range []string{expireInADay + expireNoncurrent, pastDate, expireMarkers} {
				s := newSandbox(t)
				s.must("PUT", "", "lifecycle", oneRule(action))
				if versioning != "" {
					s.setVersioning(versioning)
				}
				for n := int64(1); ; n++ {
					for _, r := range s.listAll("versions") {
						s.must("DELETE", r.Key, "versionId="+r.ID, "")
					}
					if action == expireMarkers {
						s.must("DELETE", "a", "", "")
					} else {
						s.put("a", "older")
						s.put("a", "old")
					}
					if !s.duringRun(n, func() { s.put("a", "new") }) {
						break
					}
					if a := s.do("GET", "a", "", ""); a.body != "new" {
						t.Errorf("versioning %q, %s, overwritten at reading %d: GET returns %d", versioning, action, n, a.status)
					}
				}
			}
		}
	})
}

// A run can take hours, so it must notice that its rule was deleted or that versioning was enabled.
func TestSettingsChangeDuringLifecycleRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		text := strings.Replace(oneRule("<Prefix>b</Prefix>"+expireInADay), "<Rule>", "<Rule><Status>Enabled</Status><Prefix>a</Prefix>"+expireInADay+"</Rule><Rule>", 1)
		for name, change := range map[string]func(*sandbox){
			"rules deleted":      func(s *sandbox) { s.must("DELETE", "", "lifecycle", "") },
			"versioning enabled": func(s *sandbox) { s.setVersioning("Enabled") },
		} {
			changed := false // changed reports whether the change fell between the two rules.
			for n := int64(1); !changed; n++ {
				s := newSandbox(t)
				s.must("PUT", "", "lifecycle", text)
				s.put("a", "x")
				s.put("b", "kept")
				reached := s.duringRun(n, func() {
					if changed = s.do("GET", "a", "", "").status == 404 && s.do("GET", "b", "", "").status == 200; changed {
						change(s)
					}
				})
				if !reached {
					t.Fatalf("%s: the run did not consult the bucket's settings between two rules", name)
				}
				if changed {
					s.wantContent("b", "versionId=null", "kept")
				}
			}
		}
	})
}
