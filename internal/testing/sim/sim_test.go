package sim

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var (
	seeds      = flag.Int("seeds", 0, "how many seeds to run; 0 takes FOCI_SEEDS, or 10")
	from       = flag.Uint64("seed", 1, "the first seed")
	mutantFlag = flag.String("mutant", "", "run this broken mutant, and fail when it is caught")
)

// TestMain collects garbage at a limit only: a run makes much, and keeps little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(128 << 20)
	os.Exit(m.Run())
}

func budget() int {
	if *seeds > 0 {
		return *seeds
	}
	if n, err := strconv.Atoi(os.Getenv("FOCI_SEEDS")); err == nil {
		return n
	}
	return 10
}

// needSweep skips a test that runs hundreds of seeds, unless the budget is that large too.
func needSweep(t *testing.T) {
	t.Helper()
	if budget() < 100 {
		t.Skip("runs hundreds of seeds: set FOCI_SEEDS to 100 or more")
	}
}

// passed holds the counts of the seeds that have passed without a mutant, because several tests use the same
// seeds. The tests of this package run one at a time.
var passed = map[uint64]*Counts{}

// maxPassed bounds the memory of passed in a long sweep.
const maxPassed = 10_000

// runSeed simulates a seed, or returns the counts from passed.
func runSeed(seed uint64, v Mutant) (*Counts, error) {
	if counts := passed[seed]; counts != nil && v == Correct {
		return counts, nil
	}
	r, err := Run(seed, v)
	counts := r.Counts
	if err == nil && v == Correct && len(passed) < maxPassed {
		passed[seed] = &counts
	}
	return &counts, err
}

// TestSeeds is the promise: nothing is found.
func TestSeeds(t *testing.T) {
	n := budget()
	sum, err := runSeeds(*from, n, Mutant(*mutantFlag))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d seeds: %+v", n, sum)
}

// runSeeds runs seeds until one fails; the error tells how to see it again.
func runSeeds(from uint64, n int, v Mutant) (sum Counts, err error) {
	for s := from; s < from+uint64(n); s++ {
		counts, err := runSeed(s, v)
		if err != nil {
			return sum, fmt.Errorf("seed %d: %w\nto see it again: %s", s, err, replay(s, v))
		}
		sum.Add(counts)
	}
	return sum, nil
}

// replay is the command that runs one seed again.
func replay(seed uint64, v Mutant) string {
	return fmt.Sprintf("go test -tags mutants ./internal/testing/sim -run 'TestSeeds$' -seeds 1 -seed %d -mutant=%q", seed, string(v))
}

func TestFailureTellsHowToSeeItAgain(t *testing.T) {
	_, err := runSeeds(1, 100, AckBeforeSync)
	if err == nil {
		t.Fatal("acknowledging before the fsync passed 100 seeds")
	}
	var seed uint64
	if _, e := fmt.Sscanf(err.Error(), "seed %d:", &seed); e != nil {
		t.Fatalf("no seed in: %v", err)
	}
	want := fmt.Sprintf(`go test -tags mutants ./internal/testing/sim -run 'TestSeeds$' -seeds 1 -seed %d -mutant="ack-before-sync"`, seed)
	if !strings.HasSuffix(err.Error(), want) {
		t.Fatalf("no %q in: %v", want, err)
	}
	for _, name := range []string{"seeds", "seed", "mutant"} {
		if flag.Lookup(name) == nil {
			t.Errorf("the command uses -%s, which is no flag", name)
		}
	}
	if _, again := runSeeds(seed, 1, AckBeforeSync); again == nil || again.Error() != err.Error() {
		t.Fatalf("seen again it is %v", again)
	}
}

// TestTooLittleTraffic is a cluster in which nothing can be broken, for nothing
// happens.
func TestTooLittleTraffic(t *testing.T) {
	c := newCluster(1, Correct)
	if err := c.verify(); err == nil || broken(err) || !strings.Contains(err.Error(), "too little traffic") {
		t.Fatalf("an idle run ends with %v", err)
	}
}

// TestEndsOnceInTime is that a late end, and a second one, are failures.
func TestEndsOnceInTime(t *testing.T) {
	for name, times := range map[string][]time.Duration{"late": {3}, "twice": {1, 2}} {
		c := newCluster(1, Correct)
		o := &operation.Operation{Op: operation.Op{Ref: &call{deadline: 2, done: func() {}}}}
		for _, c.Now = range times {
			c.clients[0].shell.answer(o)
		}
		if err := c.verify(); err == nil || err != c.completionErr {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestFaultsHappen is that the runs contain what they are for.
func TestFaultsHappen(t *testing.T) {
	needSweep(t)
	sum, err := runSeeds(1, 100, Correct)
	if err != nil {
		t.Fatal(err)
	}
	swaps, err := runSeeds(Swaps, 30, Correct)
	if err != nil {
		t.Fatal(err)
	}
	sum.Add(&swaps)
	fences, err := runSeeds(Fences, 30, Correct)
	if err != nil {
		t.Fatal(err)
	}
	sum.Add(&fences)
	forwards, err := runSeeds(Forwards, 10, Correct)
	if err != nil {
		t.Fatal(err)
	}
	sum.Add(&forwards)
	refills, err := runSeeds(Refills+Swaps, 5, Correct)
	if err != nil {
		t.Fatal(err)
	}
	sum.Add(&refills)
	for _, first := range []uint64{Versions, Copies, Slots} {
		more, err := runSeeds(first, 100, Correct)
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	checkedElsewhere := []reflect.Type{
		reflect.TypeFor[ReclaimCounts](), reflect.TypeFor[CodeCounts](), reflect.TypeFor[RecodeCounts](), reflect.TypeFor[FeedCounts](),
		reflect.TypeFor[ListCounts](), reflect.TypeFor[HealingCounts](), reflect.TypeFor[PlacementCounts](), reflect.TypeFor[RegroupCounts](),
		reflect.TypeFor[QuotaCounts](),
	}
	for name, n := range numbers(&sum) {
		hasCount := func(counts reflect.Type) bool {
			_, has := counts.FieldByName(name)
			return has
		}
		if n.Int() == 0 && !slices.ContainsFunc(checkedElsewhere, hasCount) {
			t.Errorf("no %s in 100 runs", name)
		}
	}
	if sum.Links.Answered < sum.Links.Probes/2 {
		t.Errorf("only %d of %d probes were answered", sum.Links.Answered, sum.Links.Probes)
	}
	if sum.Acked < sum.Ops/2 {
		t.Errorf("only %d of %d operations were acknowledged", sum.Acked, sum.Ops)
	}
}

// TestSameSeedSameRun is what makes a failure worth reporting: a seed decides
// everything.
func TestSameSeedSameRun(t *testing.T) {
	testmain.Slow(t)
	workloads := []uint64{1, Versions, Copies, Forwards, Regroups + Voids, Codes, Feeds + Regroups, Refills + Swaps, Heals + Codes, Lists, Reclaims + Versions, Reclaims + Copies}
	for i := range min(48, budget()/2) {
		seed := workloads[i%len(workloads)] + uint64(i/len(workloads))
		a, errA := Run(seed, Correct)
		b, errB := Run(seed, Correct)
		if errA != nil || errB != nil {
			t.Fatal(errA, errB)
		}
		if !reflect.DeepEqual(a, b) {
			t.Fatalf("two runs of seed %d differ: %+v and %+v", seed, a.Counts, b.Counts)
		}
	}
}
