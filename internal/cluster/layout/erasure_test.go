package layout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

var code42, code32 = record.Code{Data: 4, Parity: 2}, record.Code{Data: 3, Parity: 2}

// groupsOf parses one digit per group.
func groupsOf(digits string) (all []foci.Group) {
	for _, d := range digits {
		all = append(all, foci.Group(d-'0'))
	}
	return all
}

// conversionStep returns the layout after the next step of the conversion of bucket "named".
func conversionStep(t testing.TB, l *Layout) *Layout {
	switch {
	case l.Regroup != nil:
		return afterWork(t, l)
	case l.MayLeave("named"):
		return must(t)(l.EditErasure().BeginLeaving("named", nil))
	}
	i := slices.IndexFunc(l.Backends, func(b Backend) bool { return l.MustConvert("named", &b) })
	return must(t)(l.EditErasure().FinishConversion("named", l.Backends[i].ID))
}

// conversionHistory converts the bucket "named" from three replicas to 4+2 and back, and returns every layout of these conversions.
func conversionHistory(t testing.TB) []*Layout {
	all := []*Layout{onThreeOfSix(t)}
	finish := func(l *Layout, err error) *Layout {
		for l = must(t)(l, err); l.IsChanging("named"); l = conversionStep(t, l) {
			all = append(all, l)
		}
		all = append(all, l)
		return l
	}
	coded := finish(all[0].EditErasure().StartCoding("named", code42, groupsOf("654321"), nil))
	finish(coded.EditErasure().StopCoding("named", groupsOf("246"), nil))
	return all
}

// inState returns the first layout of [conversionHistory] in which the bucket has the given state.
func inState(t testing.TB, state erasure.State) *Layout {
	all := conversionHistory(t)
	return all[slices.IndexFunc(all, func(l *Layout) bool { return stateOf(l) == state })]
}

func stateOf(l *Layout) erasure.State {
	if s := l.SchemeOf("named"); s != nil {
		return s.State
	}
	return "replicated"
}

// refusalWith returns a function that requires an error with the given text.
func refusalWith(t *testing.T, text string) func(*Layout, error) {
	return func(_ *Layout, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got error %v, want %q", err, text)
		}
	}
}

func TestConversionPassesThroughItsStates(t *testing.T) {
	all := conversionHistory(t)
	var seen []string
	for i, l := range all[1:] {
		text := encoded(t, l)
		if again := encoded(t, must(t)(Parse([]byte(text)))); again != text {
			t.Fatalf("the layout %s is read as %s", text, again)
		}
		if err := all[i].CheckSuccessor(l); err != nil {
			t.Fatal(err)
		}
		if stateOf(l) != stateOf(all[i]) && snapshot(t, l).OwnedSince(0) != l.Epoch {
			t.Errorf("older requests stay valid when the state %s begins", stateOf(l))
		}
		target := l.TargetOf("named")
		seen = append(seen, fmt.Sprintf("%s, needs %s, target %s on %s", stateOf(l), l.PlacementsOf("named")[0].Erasure(), target.Erasure(), GroupList(target.Groups)))
	}
	want := []string{
		"growing, needs off, target 4+2 on 1,2,3,4,5,6",
		"coding, needs 4+2, target 4+2 on 1,2,3,4,5,6",
		"expanding, needs 4+2, target off on 2,4,6",
		"leaving, needs off, target off on 2,4,6",
		"replicated, needs off, target off on 2,4,6",
	}
	if seen = slices.Compact(seen); !slices.Equal(seen, want) {
		t.Errorf("got the states\n%s", strings.Join(seen, "\n"))
	}
}

func TestConversionIsRefused(t *testing.T) {
	plain, growing, coded, expanding := onThreeOfSix(t), inState(t, erasure.Growing), inState(t, erasure.Coding), inState(t, erasure.Expanding)
	six := groupsOf("123456")
	refusalWith(t, "needs 6 different groups, not 5")(plain.EditErasure().StartCoding("named", code42, groupsOf("123455"), nil))
	refusalWith(t, "group 7")(plain.EditErasure().StartCoding("named", code42, groupsOf("123457"), nil))
	refusalWith(t, "one parity shard")(plain.EditErasure().StartCoding("named", record.Code{Data: 3}, groupsOf("123"), nil))
	refusalWith(t, "always replicated")(plain.EditErasure().StartCoding(reserved.Bucket, code42, six, nil))
	refusalWith(t, "has no erasure coding")(plain.EditErasure().StopCoding("named", groupsOf("123"), nil))
	refusalWith(t, "still running")(growing.EditErasure().StartCoding("own", code42, six, nil))
	refusalWith(t, "still running")(growing.EditErasure().StopCoding("named", groupsOf("456"), nil))
	refusalWith(t, "already has")(coded.EditErasure().StartCoding("named", code42, six, nil))
	refusalWith(t, "--erasure off")(coded.EditGroups().ChangeGroups("named", groupsOf("123"), nil))
	refusalWith(t, "different groups among")(coded.EditErasure().StopCoding("named", groupsOf("117"), nil))
	refusalWith(t, "wait for the running conversion")(expanding.EditErasure().StartCoding("named", code32, groupsOf("12345"), nil))
	refusalWith(t, "not ready to leave")(expanding.EditErasure().BeginLeaving("named", nil))
	refusalWith(t, "no shards")(expanding.EditErasure().FinishConversion("named", expanding.Backends[0].ID))
}

func TestCanceledConversionExpandsBeforeItEnds(t *testing.T) {
	l := afterWork(t, inState(t, erasure.Growing))
	expanded := false
	for l = must(t)(l.EditErasure().StopCoding("named", groupsOf("123"), nil)); l.IsChanging("named"); l = conversionStep(t, l) {
		expanded = expanded || stateOf(l) == erasure.Expanding
	}
	if !expanded || l.HasErasure() || GroupList(l.GroupsOf("named")) != "1,2,3" {
		t.Errorf("expanded: %t; the bucket ends as %+v", expanded, l.Buckets["named"])
	}
	if l = must(t)(inState(t, erasure.Expanding).EditErasure().StartCoding("named", code42, groupsOf("123456"), nil)); stateOf(l) != erasure.Coding {
		t.Errorf("the reversed expansion has the state %s", stateOf(l))
	}
}

func TestEmptiedBackendExpandsAgain(t *testing.T) {
	l := conversionStep(t, inState(t, erasure.Expanding))
	done := l.Buckets["named"].Erasure.Done
	emptied := must(t)(must(t)(l.EditMoves().Claim(done[0], foci.Birth{1}, false)).EditMoves().Claim(done[0], foci.Birth{2}, false))
	if got := emptied.Buckets["named"].Erasure.Done; len(got) != 0 || len(l.Buckets["named"].Erasure.Done) != 1 {
		t.Errorf("the backends %v count as expanded, or the earlier layout has changed", got)
	}
}

func TestSuccessorMustNotStrandShards(t *testing.T) {
	l := inState(t, erasure.Coding)
	for name, scheme := range map[string]*erasure.Scheme{
		"no code":      nil,
		"another code": {Code: record.Code{Data: 3, Parity: 3}, Groups: groupsOf("123456"), State: erasure.Coding},
	} {
		next := newDraft(l)
		if next.setScheme("named", scheme); l.CheckSuccessor(next.Layout) == nil {
			t.Errorf("a coded bucket may get %s in one step", name)
		}
	}
}

func TestInvalidErasureIsNotParsed(t *testing.T) {
	for name, change := range map[string]func(*Layout, *Erasure){
		"unknown state":    func(_ *Layout, e *Erasure) { e.State = "later" },
		"too few groups":   func(_ *Layout, e *Erasure) { e.Groups = groupsOf("12345") },
		"unsorted groups":  func(_ *Layout, e *Erasure) { e.Groups = groupsOf("213456") },
		"other groups":     func(_ *Layout, e *Erasure) { e.Code, e.Groups = code32, groupsOf("12345") },
		"no epoch":         func(_ *Layout, e *Erasure) { e.Since = 0 },
		"future epoch":     func(l *Layout, e *Erasure) { e.Since = l.Epoch + 1 },
		"done when coding": func(l *Layout, e *Erasure) { e.Done = []foci.BackendID{l.Backends[0].ID} },
		"growing at rest":  func(_ *Layout, e *Erasure) { e.State, e.Keep = erasure.Growing, groupsOf("123456") },
		"keeps a stranger": func(_ *Layout, e *Erasure) { e.State, e.Keep = erasure.Expanding, groupsOf("127") },
		"bad default":      func(l *Layout, _ *Erasure) { l.DefaultErasure = &Placement{code42, groupsOf("123457")} },
	} {
		l := codedOnDefaults(t)
		change(l, l.Buckets["named"].Erasure)
		text, err := l.Marshal()
		if err == nil {
			_, err = Parse(text)
		}
		if err == nil {
			t.Errorf("%s: the layout is accepted", name)
		}
	}
}

func TestDefaultErasure(t *testing.T) {
	plain := onThreeOfSix(t)
	refusalWith(t, "needs 5 different groups")(plain.EditErasure().SetDefaultErasure(Placement{Code: code32}))
	refusalWith(t, "without a code")(plain.EditErasure().SetDefaultErasure(Placement{Groups: groupsOf("123")}))
	l := must(t)(Parse([]byte(encoded(t, must(t)(plain.EditErasure().SetDefaultErasure(Placement{code42, groupsOf("654321")}))))))
	for _, test := range []struct {
		bucket NewBucket
		want   Placement
	}{
		{NewBucket{}, Placement{code42, groupsOf("123456")}},
		{NewBucket{FileSystem: true}, Placement{code42, groupsOf("123456")}},
		{NewBucket{Groups: groupsOf("123456")}, Placement{code42, groupsOf("123456")}},
		{NewBucket{Groups: groupsOf("456")}, Placement{Groups: groupsOf("456")}},
		{NewBucket{Erasure: &record.Code{}}, Placement{Groups: groupsOf("123")}},
		{NewBucket{Erasure: &code32, Groups: groupsOf("23456")}, Placement{code32, groupsOf("23456")}},
	} {
		test.bucket.Name = "new"
		next := must(t)(l.EditBuckets().Create(&test.bucket))
		if next.Buckets["new"].Creating != nil {
			next = must(t)(must(t)(Parse([]byte(encoded(t, next)))).EditBuckets().DecideBucket("new", true))
		}
		if got := next.TargetOf("new"); !got.Equal(test.want) || next.IsChanging("new") {
			t.Errorf("%+v: got %+v, want %+v", test.bucket, got, test.want)
		}
	}
	if l.TargetOf("implicit").IsCoded() || must(t)(l.EditErasure().SetDefaultErasure(Placement{})).DefaultErasure != nil {
		t.Error("the default applies to a bucket that nobody has created, or cannot be removed")
	}
}

func TestCodeThatNeedsAllGroupsImpliesThem(t *testing.T) {
	l, want := onThreeOfSix(t), Placement{code42, groupsOf("123456")}
	preset := must(t)(l.EditErasure().SetDefaultErasure(Placement{Code: code42})).DefaultErasure
	if p := l.PlacementFor(&NewBucket{Name: "new", Erasure: &code42}); !p.Equal(want) || !preset.Equal(want) {
		t.Errorf("a new bucket gets %+v, and the default is %+v", p, preset)
	}
}

// A write may race with the removal of a bucket, so the shards under its name must stay readable.
func TestRemovedBucketKeepsItsCode(t *testing.T) {
	removed := must(t)(inState(t, erasure.Coding).EditBuckets().RemoveBucket("named"))
	again := must(t)(removed.EditBuckets().Create(&NewBucket{Name: "named"}))
	replicated := must(t)(removed.EditBuckets().Create(&NewBucket{Name: "named", Erasure: &record.Code{}}))
	if got := fmt.Sprintln(stateOf(removed), stateOf(again), stateOf(replicated)); got != "coding coding expanding\n" {
		t.Errorf("got the states %s", got)
	}
	creating := must(t)(removed.EditBuckets().Create(&NewBucket{Name: "named", Groups: groupsOf("123")}))
	for empty, want := range map[bool]erasure.State{false: erasure.Coding, true: "replicated"} {
		if next := must(t)(creating.EditBuckets().DecideBucket("named", empty)); stateOf(next) != want || creating.CheckSuccessor(next) != nil {
			t.Errorf("empty %t: got the state %s, want %s", empty, stateOf(next), want)
		}
	}
}

func TestToleranceOfCodedBucket(t *testing.T) {
	for _, test := range []struct {
		state            erasure.State
		down, incomplete string
		want             Tolerance
	}{
		{erasure.Growing, "", "", Tolerance{Nodes: 1, Disks: 1, Machines: 1, Zones: 1, DataNodes: 2, DataDisks: 2, DataMachines: 2, DataZones: 2}},
		{erasure.Coding, "", "", UniformTolerance(2)},
		{erasure.Coding, "1", "2", Tolerance{}},
		{erasure.Coding, "12", "3", Tolerance{}},
		{erasure.Coding, "123", "", UniformTolerance(-1)},
		{erasure.Expanding, "1", "", UniformTolerance(1)},
		{erasure.Leaving, "24", "", Tolerance{}},
	} {
		l, h := inState(t, test.state), Health{Failed: map[foci.BackendID]bool{}}
		var incomplete []foci.BackendID
		for _, b := range l.Backends {
			if h.Failed[b.ID] = slices.Contains(groupsOf(test.down), b.Group); slices.Contains(groupsOf(test.incomplete), b.Group) {
				incomplete = append(incomplete, b.ID)
			}
		}
		if got := snapshot(t, l).BucketTolerance("named", h, incomplete); got != test.want {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}
