package explorer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// action is a kind of step. An action draws its arguments when it runs, and does nothing if it does not apply. A plan
// therefore stays valid when steps are removed from it.
type action struct {
	name   string
	weight int
	run    func(*life, *rand.Rand)
}

// basics are in every life.
var basics = []action{
	{"traffic", 2, (*life).busy},
	{"contend", 1, (*life).contend},
	{"probe", 1, (*life).probe},
	{"versioning", 1, (*life).switchVersioning},
	{"outlast-lock", 0, (*life).outlastLock},
	{"mend", 4, (*life).mend},
}

// operations and faults are the actions that a seed can switch off.
var operations = []action{
	{"add-disk", 1, (*life).addDisk},
	{"remove-disk", 1, (*life).removeDisk},
	{"add-machine", 1, (*life).addMachine},
	{"remove-machine", 1, (*life).removeMachine},
	{"recode-cluster", 2, (*life).recodeCluster},
	{"recode-bucket", 3, (*life).recodeBucket},
	{"churn-buckets", 2, (*life).churnBuckets},
	{"reconfigure", 1, (*life).reconfigure},
	{"reboot", 1, (*life).reboot},
	{"maintain", 2, (*life).maintain},
	{"revoke-user", 1, (*life).revokeUser},
	{"revoke-credential", 1, (*life).revokeCredential},
	{"schedule", 1, (*life).scheduleBackups},
	{"backup", 3, (*life).backUp},
	{"restore", 1, (*life).restoreBucket},
	{"snapshot", 2, (*life).takeSnapshot},
	{"mirror", 1, (*life).mirror},
	{"expire", 1, (*life).expire},
	{"image", 1, (*life).takeImage},
}

var faults = []action{
	{"stop", 2, (*life).stop},
	{"kill", 2, (*life).kill},
	{"power-cut", 2, (*life).cutPower},
	{"crash-loop", 1, (*life).crashLoop},
	{"isolate", 2, (*life).isolate},
	{"break-link", 1, (*life).breakLink},
	{"unplug-disk", 2, (*life).unplugDisk},
	{"hang-disk", 1, (*life).hangDisk},
	{"slow-disk", 1, (*life).slowDisk},
	{"fill-disk", 2, (*life).fillDisk},
	{"damage-disk", 2, (*life).damageDisk},
	{"damage-keeper", 1, (*life).damageKeeper},
	{"lose-disk", 2, (*life).loseDisk},
	{"lose-machine", 1, (*life).loseMachine},
	{"lose-system-disk", 1, (*life).loseSystemDisk},
	{"old-copies", 2, (*life).mountOldCopies},
	{"drill", 1, (*life).drill},
	{"stop-offsite", 2, (*life).stopOffsite},
}

// habits are the features of the clients that a seed can switch off. With interruptions, a fault strikes during each change.
var habits = []string{"files", "multipart", "copies", "conditions", "huge", "interruptions", "plain-backups"}

// plan is everything that a seed decides before the life begins.
type plan struct {
	Seed       uint64
	Disks      [][]int64 // Disks lists the sizes of each machine's disks.
	Redundancy string    // Redundancy is empty if the first machine chooses.
	Segment    int64     // Segment is the size of a log's segments. It is small, so that a life has many segments.
	Fsync      time.Duration
	// HealingDelay is the disk delay, and half of the node delay. The defaults would cost too much CPU time.
	HealingDelay time.Duration
	Buckets      []bucketPlan
	Habits       []string
	// LargePercent is the share of the writes that a code stores as shards by default.
	LargePercent int
	Steps        []step
	// Creation, unless it is nil, replaces the steps with a cell of [TestCreationIsAtomic].
	Creation *cell
}

type bucketPlan struct {
	Name                  string
	Flags                 []string // Flags are passed to foci bucket create.
	IsVersioned, IsLocked bool
	Quota                 int // Quota is a number of objects, or 0.
}

type step struct {
	Action string
	Seed   uint64
	Pause  time.Duration // Pause follows the step.
}

// drawPlan draws a cluster and its life. Each seed uses only a part of the actions, so that those actions meet often.
func drawPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{
		Seed: seed, Segment: pick(r, []int64{64 << 10, 512 << 10, 8 << 20}), LargePercent: pick(r, []int{5, 20, 50}),
		Fsync:        pick(r, []time.Duration{0, 100 * time.Microsecond, 3 * time.Millisecond}),
		HealingDelay: pick(r, []time.Duration{40 * time.Second, 2 * time.Minute}),
		Habits:       where(habits, func(string) bool { return r.IntN(5) < 2 }),
	}
	machines, disks := pick(r, []int{1, 1, 1, 1, 2, 3, 3, 3, 3, 3, 4, 5}), 0
	for range machines {
		sizes := drawDisks(r, []int{6, 3, 2, 2, 2}[machines-1])
		p.Disks, disks = append(p.Disks, sizes), disks+len(sizes)
	}
	if r.IntN(2) == 0 {
		p.Redundancy = pick(r, redundancies(len(p.Disks[0])))
	}
	for i := range 1 + r.IntN(2) {
		p.Buckets = append(p.Buckets, drawBucket(r, fmt.Sprint("bucket", i+1), disks))
	}
	// A life begins with a few operations, so that the faults meet a cluster that has a past.
	chosen := some(r, operations)
	p.drawSteps(r, r.IntN(4), chosen)
	p.drawSteps(r, 3+r.IntN(8), slices.Concat(basics, chosen, some(r, faults)))
	for _, b := range p.Buckets { // Few buckets keep versions, so each of them gets a step of its own.
		switch {
		case b.IsLocked:
			p.insertStep(r, "outlast-lock")
		case b.IsVersioned:
			p.insertStep(r, "versioning")
		}
	}
	for range r.IntN(3) { // Later steps reuse the names of earlier steps.
		p.insertStep(r, "churn-buckets")
	}
	return p
}

func (p *plan) insertStep(r *rand.Rand, action string) {
	p.Steps = slices.Insert(p.Steps, r.IntN(len(p.Steps)+1), step{Action: action, Seed: r.Uint64()})
}

func (p *plan) drawSteps(r *rand.Rand, n int, actions []action) {
	var urn []string
	for _, a := range actions {
		urn = append(urn, slices.Repeat([]string{a.name}, a.weight)...)
	}
	pauses := []time.Duration{0, 0, 0, 0, 0, 0, time.Second, time.Second, 3 * time.Second, 3 * time.Second, 20 * time.Second, 100 * time.Second}
	for range n {
		p.Steps = append(p.Steps, step{Action: pick(r, urn), Seed: r.Uint64(), Pause: pick(r, pauses)})
	}
}

func drawBucket(r *rand.Rand, name string, disks int) bucketPlan {
	b := bucketPlan{Name: name, IsVersioned: r.IntN(4) == 0, IsLocked: r.IntN(6) == 0}
	b.Flags = where([]string{"--compress=all", "--encrypt", "--age=2s"}, func(string) bool { return r.IntN(3) == 0 })
	if choice := pick(r, redundancies(disks)); choice != "" && r.IntN(3) > 0 {
		b.Flags = append(b.Flags, redundancyFlag(choice))
	}
	if r.IntN(8) == 0 {
		b.Quota = keys/2 + r.IntN(2*keys)
	}
	return b
}

func drawDiskSize(r *rand.Rand) int64 { return pick(r, []int64{2, 3, 4, 4, 8}) << 30 }

func drawDisks(r *rand.Rand, most int) (sizes []int64) {
	for range 1 + r.IntN(most) {
		sizes = append(sizes, drawDiskSize(r))
	}
	return sizes
}

// some draws between two actions and half of them.
func some(r *rand.Rand, all []action) []action {
	all = slices.Clone(all)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:2+r.IntN(len(all)/2-1)]
}

func (p *plan) uses(habit string) bool { return slices.Contains(p.Habits, habit) }

func (p *plan) has(action string) bool {
	return slices.ContainsFunc(p.Steps, func(s step) bool { return s.Action == action })
}

func (p plan) String() string {
	var machines, steps []string
	for _, sizes := range p.Disks {
		var disks []string
		for _, size := range sizes {
			disks = append(disks, fmt.Sprint(size>>30))
		}
		machines = append(machines, strings.Join(disks, "+"))
	}
	for _, s := range p.Steps {
		steps = append(steps, s.Action)
	}
	return fmt.Sprintf("%d machines with %s GiB; redundancy %q; buckets %v; clients with %v; steps: %s",
		len(machines), strings.Join(machines, ", "), p.Redundancy, p.Buckets, p.Habits, strings.Join(steps, " "))
}

// pick draws an element, or returns the zero value if there is none.
func pick[T any](r *rand.Rand, all []T) (chosen T) {
	if len(all) > 0 {
		chosen = all[r.IntN(len(all))]
	}
	return chosen
}

// where returns the elements that satisfy a condition.
func where[S ~[]T, T any](all S, keep func(T) bool) S {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

// fork returns a generator for another goroutine.
func fork(r *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(r.Uint64(), 0)) }

// must panics if the explorer itself fails, for example because a temporary file cannot be written.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
