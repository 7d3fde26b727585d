package layout

import (
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
)

// GroupList formats groups for display, for example "1,2,3".
func GroupList(groups []foci.Group) string {
	all := make([]string, len(groups))
	for i, g := range groups {
		all[i] = strconv.Itoa(int(g))
	}
	return strings.Join(all, ",")
}

// GroupsCommand returns the command that moves a bucket to a list of groups. An empty name stands for the default groups.
func GroupsCommand(bucket, groups string) string {
	if bucket == "" {
		return "foci layout groups " + groups + " --wait"
	}
	return "foci bucket set " + bucket + " --groups " + groups + " --wait"
}

// SameGroups reports whether two lists have the same groups, in any order.
func SameGroups(a, b []foci.Group) bool {
	return slices.Equal(a, b) || len(a) == len(b) && slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func sortedGroups(groups []foci.Group) []foci.Group { return slices.Sorted(slices.Values(groups)) }

// without returns the groups of a that are not in b.
func without(a, b []foci.Group) []foci.Group {
	return slices.DeleteFunc(slices.Clone(a), func(g foci.Group) bool { return slices.Contains(b, g) })
}

func isSubset(a, b []foci.Group) bool { return len(without(a, b)) == 0 }
