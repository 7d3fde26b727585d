package spread

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func upTo(n int) (groups []foci.Group) {
	for g := range n {
		groups = append(groups, foci.Group(g+1))
	}
	return groups
}

// inTurn returns a member for each letter, which names its domain. The members take the groups in turn.
func inTurn(domains string, groups int) (members []Member) {
	for i, d := range strings.Split(domains, "") {
		members = append(members, Member{d, foci.Group(i%groups + 1), 1})
	}
	return members
}

func groupsOf(members []Member) (groups []foci.Group) {
	for _, m := range members {
		groups = append(groups, m.Group)
	}
	return groups
}

// crowding returns the largest number of a set's groups in one domain. It returns a huge number if a group has no member.
func crowding(members []Member, assigned, set []foci.Group) (most int) {
	held := map[string][]foci.Group{}
	for _, g := range set {
		if !slices.Contains(assigned, g) {
			return 1000
		}
	}
	for i, m := range members {
		if slices.Contains(set, assigned[i]) && !slices.Contains(held[m.Domain], assigned[i]) {
			held[m.Domain] = append(held[m.Domain], assigned[i])
			most = max(most, len(held[m.Domain]))
		}
	}
	return most
}

func changes(members []Member, assigned []foci.Group) (n int) {
	for i, m := range members {
		if m.Group != assigned[i] {
			n++
		}
	}
	return n
}

// optimum tries every assignment, and returns the lowest crowding with the fewest changes that reach it.
func optimum(members []Member, groups int) (least, fewest int) {
	least, assigned, set := 1000, make([]foci.Group, len(members)), upTo(groups)
	var try func(i int)
	try = func(i int) {
		if i == len(members) {
			if c, n := crowding(members, assigned, set), changes(members, assigned); c < least || c == least && n < fewest {
				least, fewest = c, n
			}
			return
		}
		for _, assigned[i] = range set {
			try(i + 1)
		}
	}
	try(0)
	return least, fewest
}

func randomMembers(r *rand.Rand, n, groups int) []Member {
	var domains strings.Builder
	kinds := 1 + r.IntN(n)
	for range n {
		domains.WriteByte(byte('a' + r.IntN(kinds)))
	}
	return inTurn(domains.String(), groups)
}

func TestPlanIsOptimal(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		groups := 2 + r.IntN(3)
		members, set := randomMembers(r, groups+r.IntN(7-groups), groups), upTo(groups)
		for i := groups; i < len(members); i++ {
			members[i].Group = set[r.IntN(groups)]
		}
		least, fewest := optimum(members, groups)
		if got := Plan(members, [][]foci.Group{set}); crowding(members, got, set) != least || changes(members, got) != fewest {
			t.Fatalf("%v: the plan is %v, want crowding %d after %d changes", members, got, least, fewest)
		}
		if got := Found(members); crowding(members, got, set) != least {
			t.Fatalf("%v: the founders get %v, want crowding %d", members, got, least)
		}
	}
}

func TestPlanWorsensNoSetAndSettles(t *testing.T) {
	t.Parallel()
	sets := [][]foci.Group{{1, 2, 3}, upTo(6), {4, 5}, {7, 8}}
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 1))
		members := randomMembers(r, 8+r.IntN(12), 8)
		before, got := groupsOf(members), Plan(members, sets)
		for i := range members {
			members[i].Group = got[i]
		}
		for _, set := range sets {
			if crowding(members, got, set) > crowding(members, before, set) {
				t.Fatalf("%v is worse than %v for groups %v", members, before, set)
			}
		}
		if again := Plan(members, sets); !slices.Equal(again, got) {
			t.Fatalf("%v: a second plan is %v", members, again)
		}
	}
}

// In any order of joining, Join spreads the groups as well as Found does.
func TestJoinInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		domains          string
		groups, crowding int
		keepsPreference  bool
	}{
		{"abcdef", 3, 1, true},
		{"aaaaaa", 3, 3, true},
		{"abcabc", 3, 1, false},
		{"aabbcc", 3, 1, false},
		{"aabbccddeeff", 3, 1, false},
		{"aaabbb", 3, 2, false},
		{"aaaabbbbcccc", 6, 2, false},
	} {
		all, set := inTurn(c.domains, c.groups), upTo(c.groups)
		founded := Found(all)
		for _, g := range set {
			if n := len(slices.DeleteFunc(slices.Clone(founded), func(other foci.Group) bool { return other != g })); n != len(all)/c.groups {
				t.Errorf("%+v: the founders' groups %v are unbalanced", c, founded)
			}
		}
		for seed := range uint64(50) {
			members := slices.Clone(all)
			rand.New(rand.NewPCG(seed, 2)).Shuffle(len(all)-1, func(i, j int) { members[i+1], members[j+1] = members[j+1], members[i+1] })
			preferred := groupsOf(members)
			for i := 1; i < len(members); i++ {
				var waiting []string
				for _, m := range members[i+1:] {
					waiting = append(waiting, m.Domain)
				}
				members[i].Group = Join(members[i], members[:i], waiting, set)
			}
			got := groupsOf(members)
			if crowding(members, got, set) != c.crowding || c.keepsPreference && !slices.Equal(got, preferred) {
				t.Fatalf("%+v: the members are %v", c, members)
			}
		}
	}
}

func TestFirstMembersCoverTheGroups(t *testing.T) {
	t.Parallel()
	covers := func(groups []foci.Group) bool { return len(distinct(groups[:3])) == 3 }
	for _, domains := range []string{"abcbca", "abccab", "abcdcb", "abcdec", "abcdeb", "abcbcd", "abccabbca", "abcdbcdca"} {
		members := inTurn(domains, 3)
		if got := Found(members); !covers(got) {
			t.Errorf("%s: the founders get the groups %v", domains, got)
		}
		if got := Plan(members, [][]foci.Group{upTo(3)}); len(members) == 6 && !covers(got) {
			t.Errorf("%s: the plan is %v", domains, got)
		}
	}
}
