package layout

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// rotated returns an automatic layout with one disk on each node, in which every disk has a range of every group.
// Groups 1 to defaults are the default groups. Groups whose numbers differ by the number of disks have the same disks.
func rotated(t *testing.T, disks, groups, defaults int) *Layout {
	next := draft{automaticLayout(t, slices.Repeat([]int{1}, disks)...)}
	next.Backends = slices.DeleteFunc(next.Backends, func(b Backend) bool { return b.IsExtra() })
	for i := range next.Backends {
		next.Backends[i].Group, next.Backends[i].Points = SpareGroup, nil
	}
	next.DefaultGroups, next.Automatic = groupsOf("123456789"[:defaults]), &Automatic{Replicas: defaults}
	for g := range groups {
		for r := range disks {
			i := next.backendFor(next.Backends[(r+g)%disks].ID, foci.Group(g+1))
			next.Backends[i].Points = []Point{^Point(0) / Point(disks) * Point(r)}
		}
	}
	return must(t)(next.validated())
}

func modelWith(t *testing.T, l *Layout, p Placement) *Model {
	t.Helper()
	m, err := l.Model(p)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// withBucket creates a bucket as a node does.
func withBucket(t *testing.T, l *Layout, n NewBucket) *Layout {
	t.Helper()
	must(t)(l, l.ChooseGroups(&n))
	next := must(t)(must(t)(l.WithGroups(modelWith(t, l, l.PlacementFor(&n)))).EditBuckets().Create(&n))
	if must(t)(next, l.CheckSuccessor(next)).Epoch != l.Epoch+1 {
		t.Fatalf("the creation leads from epoch %d to %d", l.Epoch, next.Epoch)
	}
	if next.Buckets[n.Name].Creating == nil {
		return next
	}
	return must(t)(next.EditBuckets().DecideBucket(n.Name, true))
}

func wantGroups(t *testing.T, l *Layout, bucket, want string) {
	t.Helper()
	if got := l.GroupsOf(bucket); !SameGroups(got, groupsOf(want)) {
		t.Errorf("bucket %q is on groups %v, want %s", bucket, got, want)
	}
}

func TestGroupsForReplicasAndCodes(t *testing.T) {
	l := rotated(t, 6, 3, 3)
	for _, test := range []struct {
		NewBucket
		want string
	}{
		{NewBucket{Name: "one", Replicas: 1}, "4"},
		{NewBucket{Name: "two", Replicas: 2}, "12"},
		{NewBucket{Name: "coded", Erasure: &code42}, "123567"},
		{NewBucket{Name: "five", Replicas: 5}, "12356"},
		{NewBucket{Name: "another", Replicas: 1}, "4"},
	} {
		l = withBucket(t, l, test.NewBucket)
		wantGroups(t, l, test.Name, test.want)
	}
	refusalWith(t, "need 7 disks")(nil, l.ChooseGroups(&NewBucket{Replicas: 7}))
	refusalWith(t, "cannot be combined")(nil, l.ChooseGroups(&NewBucket{Replicas: 6, Erasure: &code42}))
	refusalWith(t, "needs automatic placement")(nil, onThreeOfSix(t).ChooseGroups(&NewBucket{Replicas: 2}))
}

func TestDroppedGroupWithIdleBackendsIsNotReused(t *testing.T) {
	l := rotated(t, 4, 4, 3) // All main backends are in group 1.
	l.DefaultGroups = groupsOf("234")
	l = must(t)(l.EditGroups().DropUnused())
	if l.HasGroups(groupsOf("1")) || !l.Backends[0].isIdle() {
		t.Fatal("the unused group has kept its token ranges")
	}
	wantGroups(t, withBucket(t, l, NewBucket{Name: "four", Replicas: 4}), "four", "2345")
}

func TestNoChangePutsTwoSlotsOnOneDisk(t *testing.T) {
	l, refused := rotated(t, 4, 5, 3), refusalWith(t, "two replicas or shards") // Groups 1 and 5 have the same disks.
	refused(nil, l.CheckSuccessor(must(t)(l.EditBuckets().CreateBucket("new", groupsOf("125"), nil))))
	refused(nil, l.CheckSuccessor(must(t)(l.EditGroups().ChangeGroups("", groupsOf("235"), nil))))

	// The first range of group 4 is moving to the disk that has this range in group 1.
	next := newDraft(l)
	from, to := next.Backends[next.backendFor(l.Backends[3].ID, 4)], next.Backends[next.backendFor(l.Backends[0].ID, 4)]
	next.Moves = Moves{{Group: 4, To: to.ID, Began: next.Epoch, Healing: true, TokenRanges: []TokenRange{{From: 0, End: 100, Owner: from.ID}}}}
	l = must(t)(next.validated())
	refused(nil, l.CheckSuccessor(must(t)(l.EditBuckets().CreateBucket("new", groupsOf("1234"), nil))))
	changed := must(t)(l.EditGroups().ChangeGroups("", groupsOf("1234"), nil))
	if err := l.CheckSuccessor(changed); err != nil || len(changed.Moves) > 0 {
		t.Errorf("the balancing move has not yielded to the change of groups: %v", err)
	}
}

func TestDiskOfDepartedGroupMayTakeASlot(t *testing.T) {
	l := must(t)(rotated(t, 3, 3, 3).EditGroups().ChangeGroups("", groupsOf("13"), nil))
	// The first range of group 1 moves to the only disk that does not hold this range in group 1 or 3.
	next := newDraft(l)
	to := next.Backends[next.backendFor(l.Backends[1].ID, 1)]
	next.Moves = Moves{{Group: 1, To: to.ID, Began: next.Epoch, Healing: true, TokenRanges: []TokenRange{{From: 0, End: 100, Owner: l.Backends[0].ID}}}}
	l = must(t)(next.Layout, l.CheckSuccessor(must(t)(next.validated())))
	refusalWith(t, "two replicas or shards")(nil, l.CheckSuccessor(must(t)(l.EditGroups().CancelRegroup(nil))))
	l.Automatic = nil
	refusalWith(t, "two replicas or shards")(nil, l.CheckSuccessor(must(t)(l.EditGroups().CancelRegroup(nil))))
}

func TestFixedReplicasStayWhenTheDefaultChanges(t *testing.T) {
	l := withBucket(t, rotated(t, 5, 5, 3), NewBucket{Name: "fixed", Replicas: 3})
	l = must(t)(l.EditGroups().ChangeGroups("", groupsOf("12345"), nil))
	refusalWith(t, "still running")(l.EditGroups().RecordReplicas(nil, "fixed", DefaultReplicas))
	refusalWith(t, "still running")(l.EditGroups().RecordReplicas(nil, "plain", 5))
	l = withBucket(t, l, NewBucket{Name: "late", Replicas: 3})
	must(t)(l, l.CheckSuccessor(must(t)(l.EditBuckets().RemoveBucket("fixed"))))
	for ; l.Regroup != nil; l = afterWork(t, l) {
		seen := must(t)(Parse([]byte(encoded(t, l))))
		wantGroups(t, seen, "fixed", "123")
		wantGroups(t, seen, "late", "123")
		if !SameGroups(seen.GroupsOf("plain"), l.Regroup.Groups) {
			t.Fatalf("the plain bucket does not follow the change %+v", l.Regroup)
		}
	}
	wantGroups(t, l, "fixed", "123")
	wantGroups(t, l, "plain", "12345")
}

func TestDefaultGroupsFollowTheWantedReplicas(t *testing.T) {
	adjust := func(l *Layout) *Layout {
		target := l.NextDefaultGroups()
		return must(t)(l.EditGroups().AdjustDefaults(modelWith(t, l, Placement{Groups: target}), target))
	}
	settle := func(l *Layout, want string) *Layout {
		t.Helper()
		for l.Regroup != nil {
			l = afterWork(t, l)
		}
		wantGroups(t, l, "", want)
		if target := l.NextDefaultGroups(); target != nil {
			t.Errorf("healing would change the default groups to %v", target)
		}
		return l
	}
	l := rotated(t, 3, 1, 1)
	l.Automatic.Replicas = 5
	settle(must(t)(adjust(l).EditGroups().CancelRegroup(nil)), "1")
	l = settle(adjust(l), "123")
	settle(must(t)(l.EditGroups().ChangeGroups("", groupsOf("12"), nil)), "12")

	l = rotated(t, 3, 3, 3)
	l.Backends[0].Leaving = true
	settle(l, "123")
	l.Backends[0].MayLower = true
	settle(adjust(l), "12")
	settle(must(t)(adjust(l).EditGroups().CancelRegroup(nil)), "123")

	l = must(t)(rotated(t, 6, 6, 3).EditErasure().SetDefaultErasure(Placement{code42, groupsOf("123456")}))
	refusalWith(t, "need 5 replicas")(adjust(l).EditGroups().CancelRegroup(nil))
	refusalWith(t, "need 5 replicas")(settle(adjust(l), "12345").EditGroups().ChangeGroups("", groupsOf("123"), nil))
}

func TestDefaultReplicasSurviveWhatTheCodeSurvives(t *testing.T) {
	s := snapshot(t, made(t, plan(9, 9)))
	for _, code := range []record.Code{{Data: 2, Parity: 1}, {Data: 2, Parity: 2}, {Data: 2, Parity: 4}, code42, {Data: 6, Parity: 3}} {
		all, n := groupsOf("123456789"), ReplicasFor(code)
		coded := s.CodedTolerance(all[:code.Shards()], code, Health{})
		if s.Tolerance(all[:n], Health{}).Below(coded) || !s.Tolerance(all[:n-1], Health{}).Below(coded) {
			t.Errorf("%d is not the lowest number of replicas that matches code %v", n, code)
		}
	}
}

func TestChangeOfGroupsCountsByTokenRange(t *testing.T) {
	all, target := groupsOf("12345"), groupsOf("123")
	l := rotated(t, 6, 5, 5)
	idle := Backend{Node: l.Nodes[1].ID, Group: 1, Weight: DefaultWeight}
	idle.ID[0], idle.Disk[0] = 1, 1
	l.Backends = append(l.Backends, idle)
	backendsOf := func(disks ...int) (ids []foci.BackendID) {
		for _, d := range disks {
			for _, b := range l.BackendsOn(l.Backends[d].ID) {
				ids = append(ids, b.ID)
			}
		}
		return ids
	}
	workWithout := func(l *Layout, down []foci.BackendID) *Layout {
		for {
			i := slices.IndexFunc(l.Backends, func(b Backend) bool { return l.HasRegroupWork(&b) && b.ID != idle.ID && !slices.Contains(down, b.ID) })
			if i < 0 {
				return l
			}
			l = must(t)(l.EditGroups().FinishRegroupWork(l.Backends[i].ID))
		}
	}
	running := must(t)(l.EditGroups().ChangeGroups("", target, nil))
	if workWithout(running, nil).Regroup != nil {
		t.Error("the change waits for an idle backend")
	}
	wantGroups(t, workWithout(running, backendsOf(0)), "", "1235")
	refusalWith(t, "cannot finish")(running.EditGroups().WithFailed(backendsOf(0, 1)).ChangeGroups("", target, all))
	repeated := must(t)(running.EditGroups().WithFailed(backendsOf(0)).ChangeGroups("", target, all))
	repeated = must(t)(Parse([]byte(encoded(t, repeated))))
	wantGroups(t, workWithout(repeated, backendsOf(0, 1)), "", "1235")
	if r := workWithout(repeated, backendsOf(0)).Regroup; r != nil {
		t.Errorf("the change waits for the disk that is down: %+v", r)
	}
}

func TestCancelRestoresChoiceOfReplicas(t *testing.T) {
	for _, c := range []struct {
		from, to int
		target   string
	}{{0, 5, "12345"}, {5, DefaultReplicas, "123"}, {5, 3, "123"}} {
		l := withBucket(t, rotated(t, 5, 5, 3), NewBucket{Name: "papers", Replicas: c.from})
		changed := must(t)(l.EditGroups().ChangeGroups("papers", groupsOf(c.target), nil))
		l = must(t)(l.EditGroups().RecordReplicas(changed, "papers", c.to))
		l = must(t)(Parse([]byte(encoded(t, l))))
		for repeat := 0; repeat < 2 && l.Regroup != nil; repeat++ {
			next := must(t)(l.EditGroups().CancelRegroup(nil))
			l = must(t)(next, l.CheckSuccessor(next))
			if got := l.Buckets["papers"].FixedReplicas; got != (c.from > 0) {
				t.Errorf("after a canceled change from %d to %d replicas, FixedReplicas is %v", c.from, c.to, got)
			}
		}
	}
}
