package explorer

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// life is one run of a plan. Its clients use only the plan, the buckets, the token, the model and the atomic fields. All other
// fields belong to the goroutine that runs the steps.
type life struct {
	plan    plan
	dir     string
	model   model
	buckets []*bucket
	token   string // token is the secret for the HTTP API.

	site    *site // site is the cluster under test.
	offsite *site // offsite is nil until [life.secondSite] starts it.
	sites   byte  // sites counts the sites.

	clients  sync.WaitGroup
	commands atomic.Int32 // commands counts the commands that run in the background.

	repairs    []repair  // repairs end the present faults.
	lastChange time.Time // lastChange is when the last fault or change began or ended.
	isCovered  bool      // isCovered reports that foci status has promised to tolerate the last change.
	lastStatus string    // lastStatus is the status that was logged last.
	hasDamage  bool      // hasDamage reports that a disk may have damage that no scrub has seen.
	// fullDisks counts the disks that are full, or that the cluster may still consider full.
	fullDisks atomic.Int32

	image           image
	isImageDamaged  bool
	isImageDiverged bool // isImageDiverged reports that the image comes from a drill.
	backups         []backup
	snapshots       []snapshot
	revokedUsers    []string
	churned         []*churned
	otherBuckets    []string // otherBuckets names the buckets that restores and churning clients may have created.
	// finalChecks run once the cluster has recovered. Each gets a gateway, and returns the error of a failed request.
	finalChecks []func(*machine) error

	faults, hugeWrites atomic.Int64
	exit               sync.Once
}

// result is what a life reports to the process that has started it.
type result struct {
	Operations, Faults int64
	Simulated          time.Duration
	// Kind names the check that has failed, and is empty if the life has passed.
	Kind, Violation string
}

const resultFile = "result.json"

// live runs a plan in a bubble, and ends the process.
func live(p plan, dir string) {
	l := &life{plan: p, dir: dir, model: model{sizes: map[int]bool{}}}
	r := rand.New(rand.NewPCG(p.Seed, 1))
	l.setUp(r)
	if p.Creation != nil {
		l.sweepCreation(*p.Creation)
		l.finish("", "")
	}
	actions := slices.Concat(basics, operations, faults)
	for i, s := range p.Steps {
		l.logf("step %d: %s", i+1, s.Action)
		own := rand.New(rand.NewPCG(s.Seed, 0))
		actions[slices.IndexFunc(actions, func(a action) bool { return a.name == s.Action })].run(l, own)
		l.checkRevoked(own)
		l.clients.Wait()
		l.require("history", l.model.checkHistory())
		time.Sleep(s.Pause)
	}
	l.end(r)
	l.finish("", "")
}

func (l *life) setUp(r *rand.Rand) {
	l.site = l.newSite("cluster", newNetwork())
	l.site.found(l.plan.Disks[0], l.plan.Redundancy)
	first := l.site.machines[0]
	for _, sizes := range l.plan.Disks[1:] {
		m := l.site.addMachine(sizes)
		l.require("setup", l.site.invite(m, first))
		l.require("setup", startAll(m))
	}
	l.require("setup", l.site.run("layout", "placement", "--wait"))
	l.require("setup", l.site.run("healing", "set", "--disk-delay", l.plan.HealingDelay.String(), "--node-delay", (2*l.plan.HealingDelay).String()))
	l.require("setup", l.site.run("recovery-key", "confirm", "--recovery-key", l.site.recoveryKey()))
	l.require("setup", l.site.addUser(clientUser))
	l.require("setup", l.site.run("user", "add", adminUser, "--rights", "admin,*=rw", "--secret", "-"))
	token, err := l.site.prepare("token", "add", "explorer")()
	l.require("setup", err)
	l.token = token
	l.require("setup", l.noteDefault())
	for _, b := range l.plan.Buckets {
		l.createBucket(b)
	}
	if l.plan.uses("files") {
		l.require("setup", l.site.run("fs", "create", fileSystem, "--trash-grace", "1m"))
	}
	l.require("setup", l.fill(r, first))
	l.image = copyDisks(l.site.machines...)
	l.require("setup", l.fill(r, pick(r, l.site.machines)))
	time.Sleep(3 * time.Second) // The replaced content of a bucket with a short history expires.
}

// logf adds a line to the life's log. The time has the unit of the checkers' histories.
func (l *life) logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%12.3fms %s\n", float64(now())/1e6, fmt.Sprintf(format, args...))
}

// fail reports a violation, and ends the life. Any goroutine may call fail.
func (l *life) fail(kind, format string, args ...any) { l.finish(kind, fmt.Sprintf(format, args...)) }

func (l *life) require(kind string, err error) {
	if err != nil {
		l.fail(kind, "%v", err)
	}
}

// finish saves the result and ends the process, without stopping the servers.
func (l *life) finish(kind, violation string) {
	l.exit.Do(func() {
		l.model.mu.Lock()
		text, err := json.Marshal(result{int64(len(l.model.ops)), l.faults.Load(), time.Duration(now()), kind, violation})
		must(err)
		must(os.WriteFile(filepath.Join(l.dir, resultFile), text, 0o600))
		os.Exit(0)
	})
}
