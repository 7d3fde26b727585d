package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/cluster/layout"
)

// Risk is a key that identifies one possible failure. An operator may accept the risk of that failure. No message shows
// a key.
type Risk string

// riskFormat builds the keys of one type of risk. Never change a format. A layout stores a hash of the kind and the key
// of each accepted risk, so any change would bring accepted warnings back.
type riskFormat string

const (
	riskStops          riskFormat = "%s stops"
	riskLosesData      riskFormat = "%s loses data"
	riskGrade          riskFormat = "%s at grade %d"
	riskShortLived     riskFormat = "%s is short-lived"
	riskFullInAMonth   riskFormat = "%s is full within a month"
	riskFullInAWeek    riskFormat = "%s is full within a week"
	riskUnusedGroup    riskFormat = "group %d stores nothing"
	riskUnlistedData   riskFormat = "group %d holds unlisted data"
	riskAnonymous      riskFormat = "%s is lost with its container"
	riskFileLimit      riskFormat = "%s with limit %d"
	riskPaused         riskFormat = "job %s is paused after %s"
	riskHoursBehind    riskFormat = "job %s is hours behind"
	riskDaysBehind     riskFormat = "job %s is days behind"
	riskOpenChoice     riskFormat = "does not %s"
	riskBucketQuota    riskFormat = "bucket %s reaches %d %s"
	riskPrefixQuota    riskFormat = "prefix %s reaches %d %s"
	riskNoMaxRetention riskFormat = "prefix %s locks data without a limit"
	riskLongRetention  riskFormat = "bucket %s has a %v retention of %d days"
	riskNoRebuild      riskFormat = "a failed disk of %s is not rebuilt"
	riskUnreachable    riskFormat = "%s from table %d"
	riskLoneTable      riskFormat = "table %d"
	riskClassTable     riskFormat = "%v to %s"
	riskUnsafeBackup   riskFormat = "the backups of %s are unsafe"
	riskName           riskFormat = "%s"

	// These formats build the first argument of riskGrade.
	riskNearlyFull  riskFormat = "nearly full %v"
	riskSlowDisk    riskFormat = "slow %v"
	riskSlowRounds  riskFormat = "slow rounds"
	riskFewReplicas riskFormat = "fewer than %d replicas"
	riskFillsEarly  riskFormat = "group %d fills early"

	// These formats build the argument of riskStops and riskLosesData.
	riskOfBucket       riskFormat = "bucket %s"
	riskWithoutDisk    riskFormat = "bucket %s without one disk"
	riskOfPlacement    riskFormat = "code %d+%d on groups %s"
	riskWithoutNode    riskFormat = "%s without node %s"
	riskOfPhysicalDisk riskFormat = "the physical disk of %s"
)

func (r riskFormat) of(args ...any) Risk { return Risk(fmt.Sprintf(string(r), args...)) }

// RiskIDs returns the sorted IDs under which a layout stores the finding's risks.
func (f *Finding) RiskIDs() (ids []string) {
	for _, risk := range f.Risks {
		ids = append(ids, layout.RiskID(string(f.Kind)+": "+string(risk)))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ApplyAcceptance turns the finding into a note if all of its risks are accepted. Otherwise it adds the step that
// accepts the risks.
func (f *Finding) ApplyAcceptance(l *layout.Layout) {
	if f.IsNote() || len(f.Risks) == 0 {
		return
	}
	ids := f.RiskIDs()
	// The ID covers all risks, so that an operator cannot accept a finding that has become worse since it was printed.
	f.ID = layout.RiskID(strings.Join(ids, " "))[:8]
	if slices.ContainsFunc(ids, func(id string) bool { return !l.AcceptsRisk(id) }) {
		f.addSteps(do("to accept this risk, run %v", run("foci doctor accept %s", f.ID)))
		return
	}
	f.markAccepted("foci doctor revoke " + f.ID)
}

func (f *Finding) markAccepted(revoke string) {
	f.Severity, f.Accepted = Note, true
	f.SetSteps(do("to get the warning back, run %v", run("%s", revoke)))
}

// markBucketAccepted turns a finding into a note, because the bucket's own setting accepts its low redundancy.
func (f *Finding) markBucketAccepted(bucket string) {
	f.markAccepted("foci bucket set " + bucket + " --accept-low-redundancy=false")
}

// failureRisks returns the risks for a subject that would become unavailable after a single failure. That failure may
// also destroy the subject's data.
func failureRisks(subject Risk, losesData bool) []Risk {
	if losesData {
		return []Risk{riskStops.of(subject), riskLosesData.of(subject)}
	}
	return []Risk{riskStops.of(subject)}
}

// diskRisks returns the risks that one failed disk has for a replicated bucket. The empty name means the default groups.
func diskRisks(bucket string, replicas int) []Risk {
	if replicas >= safeGroups {
		return nil
	}
	return failureRisks(riskWithoutDisk.of(bucket), replicas == 1)
}

// placementRisk names a placement in a risk. The risk thus also covers the buckets that get this placement later.
func placementRisk(p layout.Placement) Risk {
	return riskOfPlacement.of(p.Code.Data, p.Code.Parity, layout.GroupList(p.Groups))
}

// gradedRisks returns one risk for each grade from 0 to the given grade, so that an acceptance covers the lower grades too.
func gradedRisks(subject Risk, grade int) (risks []Risk) {
	for g := range grade + 1 {
		risks = append(risks, riskGrade.of(subject, g))
	}
	return risks
}

// nameRisks returns a risk for each name.
func nameRisks(names []string) (risks []Risk) {
	for _, name := range names {
		risks = append(risks, riskName.of(name))
	}
	return risks
}
