package alerts

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/core/alerting"
	"github.com/foci-store/foci/internal/operate/doctor"
)

// adoptKeys handles the open alerts from a release whose findings had no codes. If a finding matches such an alert, the
// finding gets that alert's key. Otherwise an upgrade would report every ongoing problem as ended.
func adoptKeys(found []alerting.Finding, open []alerting.Open) {
	for _, o := range open {
		i := slices.IndexFunc(found, func(f alerting.Finding) bool { return f.Code != "" && isSameProblem(&o.Finding, &f) })
		if o.Code == "" && i >= 0 {
			found[i].Key, found[i].Code = o.Key, ""
		}
	}
}

// isSameProblem reports whether f describes the same problem as old, which has no code. The kind is not enough, because
// a disk can have several problems of one kind, and a cluster can have several outages. A new problem that took the key
// of an open alert would never be reported.
func isSameProblem(old, f *alerting.Finding) bool {
	if f.Kind != old.Kind || f.Thing != old.Thing {
		return false
	}
	switch doctor.Kind(f.Kind) {
	case doctor.Outage:
		return f.Why == old.Why
	case doctor.FailedDisk, doctor.MissingShards:
		problem := strings.TrimPrefix(old.Key, old.Kind+": "+old.Thing+": ")
		return slices.ContainsFunc(storedProblems[doctor.Code(f.Code)], func(start string) bool { return strings.HasPrefix(problem, start) })
	}
	return true
}

// storedProblems holds, for each code, the phrases that identify that disk problem in the keys that release 0.8.0
// stored.
var storedProblems = map[doctor.Code][]string{
	doctor.DiskOut:            {"the backend is not served"},
	doctor.DiskOpening:        {"the backend is not served"},
	doctor.DiskHung:           {"the backend is out of"},
	doctor.DiskReadOnly:       {"the backend rejects write"},
	doctor.DiskFull:           {"the backend rejects write"},
	doctor.DiskFilledByOthers: {"the backend rejects write"},
	doctor.DiskNearlyFull:     {"only MiB are free"},
	doctor.DiskFailing:        {"the disk is failing"},
	doctor.DiskSlow:           {"the disk is much slower"},
	doctor.RecordsDamaged:     {"the backend has damaged"},
	doctor.ScrubLate:          {"the scrub is late"},
	doctor.IndexMisplaced:     {"the index is in"},
	doctor.IndexWrong:         {"the index disagrees"},
	doctor.IndexDirectoryFull: {"the index directory"},
	doctor.NodeDirectory:      {"the node's directory", "the node cannot save"},
	doctor.ShardsMissing:      {"the backend has yet to"},
	doctor.ShardsLost:         {"the backend has missing"},
}
