package layout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// UnusedGroups returns the groups that no bucket and no running change uses, in ascending order. A removed bucket
// still uses its groups, because it may hold objects that were written after its removal.
func (l *Layout) UnusedGroups() []foci.Group {
	unused := make(map[foci.Group]bool)
	for i := range l.Backends {
		unused[l.Backends[i].Group] = true
	}
	use := func(groups []foci.Group) {
		for _, g := range groups {
			delete(unused, g)
		}
	}
	use(l.DefaultGroups)
	if l.DefaultErasure != nil {
		use(l.DefaultErasure.Groups)
	}
	if l.Regroup != nil {
		use(l.Regroup.Involved)
	}
	for _, b := range l.Buckets {
		use(b.Groups)
		if b.Creating != nil {
			use(b.Creating.Groups)
		}
	}
	return slices.Sorted(maps.Keys(unused))
}

// removeFromUnusedGroups removes the leaving backends of unused groups at once, and deletes those groups from
// touched. Such a group has nothing to transfer, so its moves end and none of its nodes has to respond.
func (l *Layout) removeFromUnusedGroups(leaving map[foci.BackendID]bool, touched map[foci.Group]bool) error {
	for _, g := range l.UnusedGroups() {
		if !slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.Group == g && leaving[b.ID] }) {
			continue
		}
		delete(touched, g)
		l.switchWholeRing()
		l.Moves = slices.DeleteFunc(l.Moves, func(m Move) bool { return m.Group == g })
		l.Backends = slices.DeleteFunc(l.Backends, func(b Backend) bool {
			return b.Group == g && (leaving[b.ID] || slices.ContainsFunc(l.Nodes, func(n Node) bool { return n.ID == b.Node && n.Leaving }))
		})
		rest, index := l.members(g)
		if len(rest) == 0 {
			continue
		}
		for i := range rest {
			rest[i].Points = nil
		}
		if err := ring.Place(rest, len(l.Backends)); err != nil {
			return err
		}
		l.setPoints(rest, index)
	}
	return nil
}

// refuseLastBackend returns the error for removing all backends of a group that is in use. The argument replace
// says how to give the group another backend.
func (l *Layout) refuseLastBackend(g foci.Group, replace string) error {
	const msg = "the group would lose its last backend while it is used by "
	where := fmt.Sprintf("group %d", g)
	if r := l.Regroup; r != nil && slices.Contains(r.Involved, g) {
		return refuse(foci.Invalid, where, msg+"the running change of "+RegroupSubject(r.Bucket), replace+", or wait for the change with foci layout groups --wait")
	}
	var users, commands []string
	if slices.Contains(l.DefaultGroups, g) {
		users, commands = []string{"all buckets on the default groups"}, []string{GroupsCommand("", "GROUPS")}
	}
	if p := l.DefaultErasure; p != nil && slices.Contains(p.Groups, g) {
		users, commands = append(users, "the default erasure code"), append(commands, "foci layout erasure off")
	}
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) {
		switch b := l.Buckets[name]; {
		case b.Creating != nil && slices.Contains(b.Creating.Groups, g):
			users, commands = append(users, "the unfinished creation of bucket "+name), append(commands, "foci bucket rm "+name)
		case b.Erasure != nil && slices.Contains(b.Groups, g):
			users, commands = append(users, "the shards of bucket "+name), append(commands, ErasureCommand(name, "off", "GROUPS"))
		case !slices.Contains(b.Groups, g) || l.MovesWith(name, ""):
		case b.Removed:
			users, commands = append(users, "the removed bucket "+name), append(commands, GroupsCommand(name, GroupList(l.GroupsOf(""))))
		default:
			users, commands = append(users, "bucket "+name), append(commands, GroupsCommand(name, "GROUPS"))
		}
	}
	const named = 3 // The message must fit into a response.
	if more := len(users) - named; more > 0 {
		users, commands = append(users[:named], fmt.Sprintf("and %d more", more)), commands[:named]
	}
	return refuse(foci.Invalid, where, msg+strings.Join(users, ", "), replace+", or free the group with "+strings.Join(commands, ", then "))
}

// GroupsCommand returns the command that moves a bucket to a list of groups. An empty name stands for the default groups.
func GroupsCommand(bucket, groups string) string {
	if bucket == "" {
		return "foci layout groups " + groups + " --wait"
	}
	return "foci bucket set " + bucket + " --groups " + groups + " --wait"
}
