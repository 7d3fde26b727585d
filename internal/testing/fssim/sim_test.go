package fssim

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime/debug"
	"strconv"
	"testing"

	"github.com/foci-store/foci/internal/core/mutant"
)

var (
	seeds      = flag.Int("seeds", 0, "number of seeds to run; 0 takes FOCI_SEEDS, or 40")
	from       = flag.Uint64("seed", 1, "the first seed")
	mutantFlag = flag.String("mutant", "", "switch off this rule; needs -tags mutants")
	keepGoing  = flag.Bool("keep-going", false, "report every failing seed instead of stopping at the first")
)

// TestMain collects garbage only at a limit, because a run allocates much and keeps little.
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
	return 40
}

// TestSeeds checks the guarantees of the file system. With -v and a single seed, it prints a trace.
// A run of many seeds must also contain every kind of event that the simulator counts.
func TestSeeds(t *testing.T) {
	if *mutantFlag != "" {
		defer mutant.Choose(mutant.Name(*mutantFlag))()
	}
	var trace io.Writer
	if budget() == 1 && testing.Verbose() {
		trace = os.Stdout
	}
	var total Counts
	sum := reflect.ValueOf(&total).Elem()
	for seed := *from; seed < *from+uint64(budget()) && (*keepGoing || !t.Failed()); seed++ {
		counts, err := Run(seed, trace)
		if err != nil {
			t.Errorf("seed %d: %v\nto see it again: %s", seed, err, replay(seed, mutant.Name(*mutantFlag)))
		}
		for i := range sum.NumField() {
			sum.Field(i).SetInt(sum.Field(i).Int() + reflect.ValueOf(counts).Field(i).Int())
		}
	}
	t.Logf("%d seeds: %+v", budget(), total)
	for field, n := range sum.Fields() {
		enough := 200
		if field.Name == "ZombieChanges" || field.Name == "LocalPages" {
			enough = 1000 // About one seed in 100 has any.
		}
		if n.Int() == 0 && budget() >= enough && !t.Failed() {
			t.Errorf("no %s in %d seeds", field.Name, budget())
		}
	}
}

// replay returns the command that runs one seed again, with a trace.
func replay(seed uint64, m mutant.Name) string {
	command := fmt.Sprintf("go test ./internal/testing/fssim -run 'TestSeeds$' -v -seeds 1 -seed %d", seed)
	if m != "" {
		command = fmt.Sprintf("go test -tags mutants%s -mutant %s", command[len("go test"):], m)
	}
	return command
}

// TestSameSeedSameRun checks that a seed decides everything, and that tracing changes nothing.
func TestSameSeedSameRun(t *testing.T) {
	for seed := range uint64(min(20, budget()/8)) {
		var first, second bytes.Buffer
		traced, _ := Run(seed, &first)
		Run(seed, &second)
		if !bytes.Equal(first.Bytes(), second.Bytes()) {
			t.Fatalf("two runs of seed %d have different traces", seed)
		}
		if plain, _ := Run(seed, nil); plain != traced {
			t.Fatalf("seed %d gives %+v with a trace and %+v without", seed, traced, plain)
		}
	}
}
