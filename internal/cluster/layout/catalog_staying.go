package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// A shard belongs to its group, so a bucket with erasure coding cannot follow a change of the default groups. If such a
// bucket uses exactly the default groups, it stays on these groups while the other buckets move. Staying needs feature
// level 4, and these rules apply:
//
//  1. The bucket gets the set number of its groups when the change begins, and every backend renumbers its index.
//  2. The bucket keeps its erasure coding until the change ends. Otherwise it would join the change halfway.
//  3. A client of level 3 gets a layout in which the bucket's groups differ from the default groups.
//  4. A new bucket leaves the running change only through the state Creating, which verifies that the bucket is empty.
//
// A bucket with [Bucket.FixedReplicas] also stays on its groups, and rule 3 then applies to clients of level 4 too.

// CodedOnDefaultGroups lists the buckets with erasure coding that use exactly the default groups, including removed buckets.
func (cat *Catalog) CodedOnDefaultGroups() []string {
	return slices.DeleteFunc(cat.CodedBuckets(), func(name string) bool { return !sameGroups(cat.Buckets[name].Groups, cat.DefaultGroups) })
}

// areFormerDefaults reports whether the default groups are changing, and were the given groups when the change began.
func (cat *Catalog) areFormerDefaults(groups []foci.Group) bool {
	return cat.Regroup != nil && cat.Regroup.Bucket == "" && sameGroups(groups, cat.DefaultGroups)
}

// isStaying reports whether the default groups are changing, and the listed bucket stays on the former default groups.
func (cat *Catalog) isStaying(name string) bool {
	b := cat.Buckets[name]
	return b.keepsGroups() && cat.areFormerDefaults(b.Groups)
}

// hasStayingBuckets reports whether any bucket is staying, or will stay once it has been created.
func (cat *Catalog) hasStayingBuckets() bool {
	if cat.Regroup == nil {
		return false
	}
	for name, b := range cat.Buckets {
		if cat.isStaying(name) || b.Creating.keepsGroups() && cat.areFormerDefaults(b.Creating.Groups) {
			return true
		}
	}
	return false
}

// hideStaying rewrites a copy of a layout for a client of level 3, which would move every bucket that has the default
// groups. The moving buckets get a stand-in for their original groups. Clients form their quorums from the current and
// the previous groups of the change, which stay as they are.
func (cat *Catalog) hideStaying() {
	if !cat.hasStayingBuckets() {
		return
	}
	for _, standIn := range cat.standIns() {
		if !sameGroups(standIn, cat.Regroup.Groups) { // The client would assume that the change has not taken a step yet.
			cat.configureMoving(standIn)
			cat.Regroup.From = standIn
			return
		}
	}
}

// hideRedundancy rewrites a copy of a layout for a client of level 4, which knows neither [Regroup.Down] nor fixed replicas.
func (cat *Catalog) hideRedundancy() {
	if cat.Regroup != nil {
		cat.Regroup.Down, cat.Regroup.FlippedFixed = nil, false
		for _, b := range cat.Buckets {
			if b.hasFixedReplicas() {
				cat.hideStaying()
				break
			}
		}
	}
	cat.editBuckets(func(b *Bucket) {
		b.FixedReplicas = false
		if b.Creating != nil {
			b.Creating.FixedReplicas = false
		}
	})
}

// neededStandIns is the number of stand-ins with which [Catalog.hideStaying] succeeds at every step of a change.
const neededStandIns = 2

// standIns returns up to neededStandIns subsets of the running change's groups that no bucket uses.
func (cat *Catalog) standIns() (free [][]foci.Group) {
	used := map[string]bool{}
	for _, b := range cat.Buckets {
		used[GroupList(sortedGroups(b.Groups))] = true
		if b.Creating != nil {
			used[GroupList(sortedGroups(b.Creating.Groups))] = true
		}
	}
	all := sortedGroups(cat.Regroup.Involved)
	all = all[:min(len(all), foci.MaxGroups)]
	for mask := 1<<len(all) - 1; mask > 0 && len(free) < neededStandIns; mask-- {
		var subset []foci.Group
		for i, g := range all {
			if mask&(1<<i) != 0 {
				subset = append(subset, g)
			}
		}
		if !used[GroupList(subset)] {
			free = append(free, subset)
		}
	}
	return free
}
