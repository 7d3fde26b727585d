package doctor

import (
	"maps"
	"slices"
	"strconv"
)

// Snapshots is the kind of finding for a file system whose snapshot schedule keeps failing.
const Snapshots Kind = "snapshots"

// Schedules returns the findings for failing snapshot schedules. The map holds the reason for each file system.
// Any writer of a file system can choose its reason, so the reason is quoted.
func Schedules(failing map[string]string) (found []Finding) {
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		found = append(found, Finding{
			Kind: Snapshots, Thing: "file system " + name,
			Why:    "the schedule takes no snapshots: " + strconv.Quote(failing[name]),
			Remedy: "fix the cause, and the nodes retry by themselves; to find a stalled mount, see foci fs stat " + name,
		})
	}
	return found
}
