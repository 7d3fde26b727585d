package s3xml

import (
	"bytes"
	"encoding/xml"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

func lockConfiguration(retention string) string {
	return "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" + retention + "</DefaultRetention></Rule></ObjectLockConfiguration>"
}

func TestReadLockConfiguration(t *testing.T) {
	const mode = "<Mode>COMPLIANCE</Mode>"
	for retention, code := range map[string]string{
		"":                                      "MalformedXML",
		mode:                                    "MalformedXML",
		"<Days>1</Days>":                        "MalformedXML",
		"<Mode>compliance</Mode><Days>1</Days>": "MalformedXML",
		mode + "<Days>1</Days><Years>1</Years>": "MalformedXML",
		mode + "<Days>1</Days><Days>2</Days>":   "MalformedXML",
		mode + "<Days>1</Days><Weeks>2</Weeks>": "MalformedXML",
		mode + "<Days>1.5</Days>":               "MalformedXML",
		mode + "<DefaultEventHold/>":            "NotImplemented",
		mode + "<Days>0</Days>":                 "InvalidArgument",
		mode + "<Days>36501</Days>":             "InvalidArgument",
		mode + "<Years>-1</Years>":              "InvalidArgument",
		mode + "<Years>101</Years>":             "InvalidArgument",
	} {
		if _, err := ReadLockConfiguration(strings.NewReader(lockConfiguration(retention))); err == nil || s3err.Of(err).Code != code {
			t.Errorf("%s: %v, want %s", retention, err, code)
		}
	}
	if d, err := ReadLockConfiguration(strings.NewReader(lockConfiguration(mode + "<Years> 100 </Years>"))); err != nil || d != (DefaultRetention{Mode: Compliance, Years: 100}) {
		t.Errorf("100 years: %+v, %v", d, err)
	}
}

// Only an empty Retention element removes a retention.
func TestReadRetentionRefusesNearlyEmptyDocuments(t *testing.T) {
	for _, text := range []string{
		"", "<Retention>", "<LegalHold/>", "<Retention>GOVERNANCE</Retention>", `<Retention Mode="GOVERNANCE"/>`, "<Retention><mode>GOVERNANCE</mode></Retention>",
		"<Retention><Mode/></Retention>", "<Retention><Mode>GOVERNANCE</Mode></Retention>", "<Retention><RetainUntilDate>2100-01-01T00:00:00Z</RetainUntilDate></Retention>",
	} {
		if _, _, err := ReadRetention(strings.NewReader(text)); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
	if mode, _, err := ReadRetention(strings.NewReader(`<Retention xmlns="http://s3.amazonaws.com/doc/2006-03-01/"> </Retention>`)); mode != "" || err != nil {
		t.Errorf("an empty retention gives %q, %v", mode, err)
	}
}

// An accepted document is complete, and an accepted configuration survives a round trip.
func FuzzLockDocuments(f *testing.F) {
	f.Add(lockConfiguration("<Mode>GOVERNANCE</Mode><Days>30</Days>"))
	f.Add("<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2100-01-01T00:00:00.5+02:00</RetainUntilDate></Retention>")
	f.Add("<LegalHold><Status>ON</Status></LegalHold>")
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ReadLockConfiguration(strings.NewReader(text)); err == nil && d != (DefaultRetention{}) {
			encoded, _ := xml.Marshal(LockConfiguration{ObjectLockEnabled: Enabled, Rule: &LockRule{d}})
			if again, err := ReadLockConfiguration(bytes.NewReader(encoded)); err != nil || again != d || (d.Days > 0) == (d.Years > 0) {
				t.Errorf("%+v is read back as %+v, %v", d, again, err)
			}
		}
		if mode, until, err := ReadRetention(strings.NewReader(text)); err == nil && mode != Governance && mode != Compliance && (mode != "" || !until.IsZero()) {
			t.Errorf("mode %q until %v", mode, until)
		}
		if status, err := ReadLegalHold(strings.NewReader(text)); err == nil && status != HoldOn && status != HoldOff {
			t.Errorf("status %q", status)
		}
	})
}
