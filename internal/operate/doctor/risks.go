package doctor

import (
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/cluster/layout"
)

// RiskIDs returns the sorted IDs under which a layout stores the finding's risks.
func (f *Finding) RiskIDs() (ids []string) {
	for _, risk := range f.Risks {
		ids = append(ids, layout.RiskID(string(f.Kind)+": "+risk))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ApplyAcceptance turns the finding into a note if all of its risks are accepted. Otherwise it adds the command that
// accepts the risks to the remedy.
func (f *Finding) ApplyAcceptance(l *layout.Layout) {
	if f.Note || len(f.Risks) == 0 {
		return
	}
	ids := f.RiskIDs()
	// The ID covers all risks, so that an operator cannot accept a finding that has become worse since it was printed.
	f.ID = layout.RiskID(strings.Join(ids, " "))[:8]
	if slices.ContainsFunc(ids, func(id string) bool { return !l.AcceptsRisk(id) }) {
		f.Remedy += "; to accept this risk, run foci doctor accept " + f.ID
		return
	}
	f.markAccepted("to get the warning back, run foci doctor revoke " + f.ID)
}

func (f *Finding) markAccepted(remedy string) {
	f.Note, f.Accepted, f.Remedy = true, true, remedy
}

// markBucketAccepted turns a finding into a note, because the bucket's own setting accepts its low redundancy.
func (f *Finding) markBucketAccepted(bucket string) {
	f.markAccepted("to get the warning back, run foci bucket set " + bucket + " --accept-low-redundancy=false")
}

// mayAccept names the risks of the finding that was added last.
func (e *examination) mayAccept(risks ...string) { e.found[len(e.found)-1].Risks = risks }

// failureRisks returns the risks of a subject that one failure stops, and whose data that failure may also destroy.
func failureRisks(subject string, losesData bool) []string {
	if losesData {
		return []string{subject + " stops", subject + " loses data"}
	}
	return []string{subject + " stops"}
}

// diskRisks returns the risks that one failed disk has for a replicated bucket. The empty name means the default groups.
func diskRisks(bucket string, replicas int) []string {
	if replicas >= safeGroups {
		return nil
	}
	return failureRisks("bucket "+bucket+" without one disk", replicas == 1)
}

// gradedRisks returns one risk for each grade from 0 to the given grade, so that an acceptance covers the lower grades too.
func gradedRisks(subject string, grade int) (risks []string) {
	for g := range grade + 1 {
		risks = append(risks, subject+" at grade "+strconv.Itoa(g))
	}
	return risks
}
