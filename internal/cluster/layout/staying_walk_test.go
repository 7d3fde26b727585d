package layout

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var walkedBuckets = []string{"named", "plain", "own", "new"}

// TestRandomEditsBesideStayingBuckets mixes changes of the default groups with the life cycle of coded buckets.
func TestRandomEditsBesideStayingBuckets(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	withStaying := 0
	for seed := range testmain.Size(8, 200) {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		before := snapshot(t, codedOnDefaults(t))
		for range 60 {
			next, err := randomStayingEdit(random, before.Layout)
			if err != nil {
				continue
			}
			if err := before.CheckSuccessor(next); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			after := snapshot(t, next)
			for _, name := range walkedBuckets {
				isEmpty := after.Buckets[name].Since == after.Epoch
				if before.SetOf(name) != after.SetOf(name) && after.Renumbered != after.Epoch && !isEmpty {
					t.Fatalf("seed %d: bucket %s gets another set number without a sweep", seed, name)
				}
			}
			if after.hasStayingBuckets() {
				withStaying++
			}
			before = after
		}
	}
	if withStaying == 0 {
		t.Error("no bucket has ever stayed")
	}
}

func randomStayingEdit(random *rand.Rand, l *Layout) (*Layout, error) {
	name, six := walkedBuckets[random.IntN(len(walkedBuckets))], groupsOf("123456")
	worker := slices.IndexFunc(l.Backends, func(b Backend) bool { return l.HasRegroupWork(&b) })
	expander := slices.IndexFunc(l.Backends, func(b Backend) bool { return l.MustConvert(name, &b) })
	switch n := random.IntN(20); {
	case n == 0:
		return l.EditGroups().CancelRegroup(nil)
	case n == 1:
		return l.EditBuckets().Create(&NewBucket{Name: name, Erasure: &record.Code{}})
	case n < 4:
		return l.EditBuckets().Create(&NewBucket{Name: name, Groups: six, Erasure: &code42})
	case n < 6:
		return l.EditBuckets().RemoveBucket(name)
	case l.Buckets[name].Creating != nil:
		return l.EditBuckets().DecideBucket(name, n < 16)
	case expander >= 0:
		return l.EditErasure().FinishConversion(name, l.Backends[expander].ID)
	case worker >= 0:
		return l.EditGroups().FinishRegroupWork(l.Backends[worker].ID)
	}
	targets := []string{"123", "12345", "123456"}
	return l.EditGroups().ChangeGroups("", groupsOf(targets[random.IntN(len(targets))]), nil)
}
