package layout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// onThreeOfSix returns a layout with six groups. The default groups are 1, 2 and 3, which bucket "named" uses too.
// Bucket "own" is on groups 2, 3 and 4.
func onThreeOfSix(t testing.TB) *Layout {
	l := made(t, plan(6, 6))
	l.DefaultGroups = []foci.Group{1, 2, 3}
	l.Buckets = map[string]Bucket{"named": {Groups: []foci.Group{1, 2, 3}}, "own": {Groups: []foci.Group{2, 3, 4}}}
	return l
}

// afterWork returns the layout in which one more backend has done its work in the running change of groups.
func afterWork(t testing.TB, l *Layout) *Layout {
	i := slices.IndexFunc(l.Backends, func(b Backend) bool { return l.HasRegroupWork(&b) })
	return must(t)(l.EditGroups().FinishRegroupWork(l.Backends[i].ID))
}

func TestRegroup(t *testing.T) {
	for bucket, followers := range map[string][]string{
		"":      {"", "named", "other", rights.ReferencesOf("other"), reserved.Bucket},
		"other": {"other", rights.ReferencesOf("other")},
	} {
		before := onThreeOfSix(t)
		ownSet := snapshot(t, before).SetOf("own")
		l := must(t)(before.EditGroups().ChangeGroups(bucket, []foci.Group{4, 5, 6}, nil))
		for ; l.Regroup != nil; before, l = l, afterWork(t, l) {
			s := snapshot(t, must(t)(Parse([]byte(encoded(t, l)))))
			for _, name := range followers {
				if want := l.Regroup.Groups; !slices.Equal(s.GroupsOf(name), want) || s.SetOf(name) != s.SetOf(bucket) {
					t.Fatalf("bucket %q does not follow the change %+v", name, l.Regroup)
				}
			}
			switch {
			case GroupList(s.GroupsOf("own")) != "2,3,4" || s.SetOf("own") != ownSet || s.SetOf(bucket) == ownSet:
				t.Fatalf("the change %+v affects another bucket", l.Regroup)
			case !slices.Equal(l.GroupsOf(bucket), before.GroupsOf(bucket)) && s.OwnedSince(0) != l.Epoch:
				t.Fatalf("older requests stay valid after the step %+v", l.Regroup)
			case !l.Retains(1, bucket) || l.Retains(4, bucket):
				t.Fatal("during a change, only the original groups may retain older records")
			}
		}
		for _, name := range followers {
			if GroupList(l.GroupsOf(name)) != "4,5,6" || l.Retains(1, name) || l.Regrouped != l.Epoch {
				t.Errorf("bucket %q ends on groups %v", name, l.GroupsOf(name))
			}
		}
	}
}

// TestRefillWhileUnsettled loses a disk after a step from three groups to two. A write may then be only on
// the group that has left.
func TestRefillWhileUnsettled(t *testing.T) {
	l := afterWork(t, must(t)(onThreeOfSix(t).EditGroups().ChangeGroups("", []foci.Group{1, 2}, nil)))
	lost := l.Backends[0]
	s := snapshot(t, must(t)(l.EditMoves().Claim(lost.ID, foci.Birth{1}, false)))
	if l.HasRegroupWork(&lost) || !s.HasRegroupWork(&lost) {
		t.Error("the emptied backend does not repeat its work")
	}
	if got := fmt.Sprint(s.SetsWith(1), s.SourceSets(1, 3), s.SharedSets(1, 3)); got != "[[1 2 3] [1 2]] [0] []" {
		t.Errorf("the sets are %s", got)
	}
}
