package layout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
)

// Catalog is the part of a layout that says which groups store each bucket, and in which form.
type Catalog struct {
	// DefaultGroups store the users and the settings. They also store every bucket without an entry, unless the layout has the
	// entry [DefaultBucket].
	DefaultGroups []foci.Group
	// DefaultErasure is the code of new buckets, with its groups. It is nil if new buckets are replicated.
	DefaultErasure *Placement
	// DefaultCompression is the compression of new buckets, and of all buckets without settings. It is empty if they are not compressed.
	DefaultCompression Compression
	// DefaultEncryption names the master key of the buckets that have made no choice; see [Catalog.EncryptionOf].
	DefaultEncryption string
	Buckets
	PrefixQuotas PrefixQuotas
	// Dropping lists the removed buckets that are paused during this epoch; see [BucketEditor.BeginDrop]. It is immutable.
	Dropping []string

	// Regroup is the running change of groups, or nil.
	Regroup *Regroup
	// Regrouped is the last epoch at which a change of groups began or ended. Each backend must then update the set
	// numbers in its index, and drop the records that it does not retain; see [Catalog.Retains].
	Regrouped foci.Epoch
	// Renumbered is the last value of Regrouped at which a bucket's set number changed.
	Renumbered foci.Epoch
}

func (cat *Catalog) clone() Catalog {
	c := *cat
	c.DefaultGroups, c.Buckets = slices.Clone(cat.DefaultGroups), cat.Buckets.clone()
	if cat.Regroup != nil {
		c.Regroup = new(*cat.Regroup)
		c.Regroup.Done = slices.Clone(cat.Regroup.Done)
	}
	return c
}

func (cat *Catalog) setBucket(name string, b Bucket) {
	if cat.Buckets == nil {
		cat.Buckets = make(Buckets)
	}
	cat.Buckets[name] = b
}

// GroupsOf returns the groups that form a bucket's quorums. An empty name stands for the default groups. The caller
// must not modify the slice.
func (cat *Catalog) GroupsOf(bucket string) []foci.Group {
	if r := cat.RegroupOf(bucket); r != nil {
		return r.Groups
	}
	return cat.configuredGroups(bucket)
}

// configuredGroups is like GroupsOf, but ignores the steps of a running change of groups.
func (cat *Catalog) configuredGroups(bucket string) []foci.Group {
	if b, ok := cat.Buckets[cat.placedLike(bucket)]; ok {
		return b.Groups
	}
	return cat.DefaultGroups
}

// SourcesOf returns the groups that hold a bucket's data. With n groups and a quorum of q, any n−q+1 of them together
// hold every acknowledged write. Code that relies on that rule must not use [Catalog.GroupsOf], which lacks the
// property during a change of groups.
func (cat *Catalog) SourcesOf(bucket string) []foci.Group {
	if r := cat.RegroupOf(bucket); r != nil {
		return r.Sources()
	}
	return cat.configuredGroups(bucket)
}

// Retains reports whether group g keeps the records of a bucket that it stored before the epoch [Catalog.Regrouped]. If
// not, those records are left over from an earlier time when the group stored the bucket, and the group's backends must
// drop them.
func (cat *Catalog) Retains(g foci.Group, bucket string) bool {
	return slices.Contains(cat.configuredGroups(bucket), g)
}

// PlanFor returns the plan for an operation on a bucket.
func (cat *Catalog) PlanFor(bucket string, e foci.Epoch, groups []foci.Group) quorum.Plan {
	b := cat.Buckets[bucket]
	return quorum.Plan{
		Epoch: e, Groups: groups, Versioning: b.Versioning, Migrating: b.Migrating, FileSystem: b.FileSystem,
		Locked: b.ObjectLock.Enabled, DefaultKey: cat.EncryptionOf(bucket), Merging: cat.InStep(bucket), Unsettled: cat.Unsettled(bucket), Stepping: cat.isStepping(bucket),
		CompressesEncrypted: cat.CompressionOf(bucket) == CompressAll,
		Erasure:             cat.SchemeOf(bucket), Export: b.Export != nil,
	}
}

// isOnlyGroup reports whether g is the only default group or the only group of some bucket. It also returns
// a description of the affected buckets for an error message.
func (cat *Catalog) isOnlyGroup(g foci.Group) (string, bool) {
	only := []foci.Group{g}
	if slices.Equal(cat.SourcesOf(""), only) {
		return "default_groups", true
	}
	name := ""
	for bucket := range cat.Buckets {
		if slices.Equal(cat.SourcesOf(bucket), only) && (name == "" || bucket < name) {
			name = bucket
		}
	}
	return RegroupSubject(name), name != ""
}

// refuseLastBackend returns the error for removing all backends of a group that is in use. The text in the replace
// argument says how to give the group another backend.
func (cat *Catalog) refuseLastBackend(g foci.Group, replace string) error {
	const msg = "the group would lose its last backend while it is used by "
	where := fmt.Sprintf("group %d", g)
	if r := cat.Regroup; r != nil && slices.Contains(r.Involved, g) {
		return refuse(foci.Invalid, where, msg+"the running change of "+RegroupSubject(r.Bucket), replace+", or wait for the change with foci layout groups --wait")
	}
	var users, commands []string
	if slices.Contains(cat.DefaultGroups, g) {
		users, commands = []string{"all buckets on the default groups"}, []string{GroupsCommand("", "GROUPS")}
	}
	if p := cat.DefaultErasure; p != nil && slices.Contains(p.Groups, g) && cat.IsDefaultOutdated() {
		users, commands = append(users, "the default erasure code"), append(commands, "foci layout erasure off")
	}
	for _, name := range slices.Sorted(maps.Keys(cat.Buckets)) {
		switch b := cat.Buckets[name]; {
		case b.Creating != nil && slices.Contains(b.Creating.Groups, g):
			users, commands = append(users, "the unfinished creation of bucket "+name), append(commands, "foci bucket rm "+name)
		case b.Erasure != nil && slices.Contains(b.Groups, g):
			users, commands = append(users, "the shards of "+RegroupSubject(name)), append(commands, ErasureCommand(name, "off", "GROUPS"))
		case !slices.Contains(b.Groups, g) || cat.MovesWith(name, ""):
		case b.Removed:
			users, commands = append(users, "the removed bucket "+name), append(commands, GroupsCommand(name, GroupList(cat.GroupsOf(""))))
		default:
			users, commands = append(users, RegroupSubject(name)), append(commands, GroupsCommand(name, "GROUPS"))
		}
	}
	const named = 3 // The message must fit into a response.
	if more := len(users) - named; more > 0 {
		users, commands = append(users[:named], fmt.Sprintf("and %d more", more)), commands[:named]
	}
	return refuse(foci.Invalid, where, msg+strings.Join(users, ", "), replace+", or free the group with "+strings.Join(commands, ", then "))
}
