package doctor

import (
	"slices"

	"github.com/foci-store/foci/internal/base/display"
)

// Only administrators see the findings about the cluster, because nobody else can carry out the remedies. Other
// credentials still get the verdict and the figures, so that they can monitor the cluster.
//
// Hiding the findings is not access control: the nodes send their reports to every client.

// HideClusterFindings removes the findings and notes that only administrators see. It returns the number of removed findings.
func (d *Diagnosis) HideClusterFindings() (hidden int) {
	all := len(d.Findings)
	d.Findings, d.Notes = ownFindings(d.Findings), ownFindings(d.Notes)
	return all - len(d.Findings)
}

// HideClusterFindings is like [Diagnosis.HideClusterFindings]. The health and its reason stay the same.
func (s *Summary) HideClusterFindings() {
	d := Diagnosis{Findings: s.Findings, Notes: s.Notes}
	s.Hidden += d.HideClusterFindings()
	s.Findings, s.Notes = d.Findings, d.Notes
}

// ownFindings returns the findings about the caller's credential. The same finding code is also used for stored
// secrets, but the nodes show the expiry dates of those secrets only to administrators.
func ownFindings(all []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return f.Code != CredentialExpiring })
}

// HiddenText explains why some findings are missing.
func HiddenText(hidden int) string {
	return "showing " + display.Plural(hidden, "finding") + " about the cluster needs a credential with the admin right"
}
