package explorer

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// This file kills the creation of a bucket at every step. A step is a durable change: a commit of the keeper, or the
// records that the disks store at the same moment. The server and the command die together.

// caller is a row of the table: a way to create a bucket, and the specification that the bucket must get.
type caller struct {
	creator
	want spec
	// prepare, unless it is nil, provides the original that the creator copies.
	prepare func(v visitor, s spec) error
}

const (
	tableRedundancy = "3" // tableRedundancy is the default of the table's cluster, which has four disks.
	original        = "original"
	copiedFeatures  = versioned | locked | retained | encrypted
)

var (
	fullSpec = spec{"2+2", declaredFeatures &^ placed}
	// otherSpec differs from all other specifications in its redundancy, and lacks their protections.
	otherSpec = spec{"2", compressed}
	filesSpec = spec{"2+2", byFileSystem.features &^ placed}
)

var callers = []caller{
	{byS3, fullSpec, nil},
	{byCommand, fullSpec, nil},
	{byConsole, fullSpec, nil},
	{byAPI, fullSpec, nil},
	{byDeclaration, fullSpec, nil},
	{creator{"container", 0, false, nil}, spec{}, nil},
	{creator{"import", copiedFeatures | guarded, false, visitor.createByImport}, fullSpec, visitor.prepareImport},
	{creator{"mirror", copiedFeatures, false, visitor.createByMirror}, fullSpec, visitor.prepareMirror},
	// A restore adds the other settings in later steps. A file system cannot be mounted until then.
	{creator{"restore", placed | copiedFeatures | guarded | compressed, false, visitor.createByRestore}, fullSpec, visitor.prepareRestore},
	{creator{"restore-ordinary", 0, false, visitor.createByRestore}, spec{}, visitor.prepareRestore},
	{creator{"restore-files", placed | holdsFiles, false, visitor.createByRestore}, filesSpec, visitor.prepareRestore},
	{byFileSystem, filesSpec, nil},
	{byFirstWrite, spec{}, nil},
}

// predecessor is a column of the table: the past of a name.
type predecessor struct {
	name string
	had  spec
}

const fresh, interrupted = "fresh", "interrupted"

var predecessors = []predecessor{
	{interrupted, spec{"3+1", versioned | locked | compressed}},
	{"one-replica", spec{redundancy: "1"}},
	{"ordinary", spec{}},
	{"other-code", spec{redundancy: "3+1"}},
	{"protected", spec{features: copiedFeatures | compressed | limited}},
	{"s3-settings", spec{features: documents}},
	{"file-system", spec{features: holdsFiles}},
	{fresh, spec{}},
}

// TestCreationIsAtomic runs each caller after one predecessor, so that every caller and every predecessor occurs, and spreads
// its kills evenly over a long creation. At its full size, the test runs all pairs, and kills after every step.
func TestCreationIsAtomic(t *testing.T) {
	testmain.Slow(t)
	parts := testmain.Size(1, 4) // A kill costs more with each earlier bucket of its life.
	for i, c := range callers {
		for j, p := range predecessors {
			if !testmain.Size(i%len(predecessors) == j, true) {
				continue
			}
			t.Run(c.name+"/"+p.name, func(t *testing.T) {
				t.Parallel()
				var total outcome
				for part := range parts {
					o := runLife(plan{
						Disks: [][]int64{slices.Repeat([]int64{spareSize}, 4)}, Redundancy: tableRedundancy, Segment: 1 << 20,
						HealingDelay: time.Hour, Creation: &cell{i, j, part, parts},
					})
					if o.Kind != "" {
						t.Fatalf("%s: %s\n\n%s", o.Kind, o.Violation, o.log)
					}
					total.Faults, total.cpu = total.Faults+o.Faults, total.cpu+o.cpu
				}
				if total.Faults == 0 {
					t.Error("no kill has interrupted the creation")
				}
				t.Logf("%d kills, %v of CPU time", total.Faults, total.cpu.Round(time.Second/10))
			})
		}
	}
}

// cell selects a caller and a predecessor by their indexes, and one of the parts into which the steps are divided.
type cell struct{ Caller, Predecessor, Part, Parts int }

// steps returns the steps at which the cell's life kills a creation that has n steps.
func (c cell) steps(n int) (all []int) {
	kills := testmain.Size(min(n, 4), n)
	for i := c.Part; i < kills; i += c.Parts {
		all = append(all, 1+(i*n+c.Caller%n)/kills)
	}
	return all
}

// sweep is the life of one cell. Each attempt uses a new name.
type sweep struct {
	visitor
	caller caller
	past   predecessor
	// pendingStep is the last step after which the creation of an interrupted predecessor leaves no bucket.
	pendingStep int
	names       int
	steps       int                          // steps is the number of steps of the last creation that has run to its end.
	buckets     map[string]spec              // buckets holds the specification with which each name has ended.
	values      map[string]map[string]string // values holds the values of each bucket's keys; see [visitor.checkObjects].
}

// sweepCreation counts the steps of a creation, and then kills further creations after those steps.
func (l *life) sweepCreation(c cell) {
	w := &sweep{
		visitor: l.visit(l.site.machines[0]), caller: callers[c.Caller], past: predecessors[c.Predecessor],
		buckets: map[string]spec{}, values: map[string]map[string]string{},
	}
	w.caller.want = w.caller.want.within(w.caller.features)
	if w.caller.prepare != nil {
		l.require("setup", w.caller.prepare(w.visitor, w.caller.want))
	}
	if w.past.name == interrupted {
		w.findPendingStep()
	}
	retries := []caller{w.caller, {creator: byCommand, want: otherSpec}, {creator: byFirstWrite}}
	w.attempt(0, caller{}) // The first creation may also set up backends for its redundancy, which takes many fsyncs.
	w.attempt(0, caller{})
	for i, step := range c.steps(w.steps) {
		w.attempt(step, retries[(i+c.Part+c.Predecessor)%len(retries)])
	}
	// Neither a repair nor a restart may bring back a part of a predecessor.
	l.require("recovery", l.site.run("repair", "run", "--wait"))
	l.halt(w.gateway)
	l.require("recovery", startAll(w.gateway))
	for _, name := range slices.Sorted(maps.Keys(w.buckets)) {
		w.expect(name, "at the end", w.buckets[name])
	}
}

// attempt runs one creation. Unless step is 0, it kills the creation after that step, and retries.
func (w *sweep) attempt(step int, retry caller) {
	name := w.newName()
	allowed := append(w.makePast(name), w.caller.want)
	wasKilled, err := w.create(w.caller, name, step)
	when := fmt.Sprint("after a kill at step ", step)
	if wasKilled {
		allowed, when = w.retry(name, when, allowed, retry), when+" and a retry through "+retry.name
	} else {
		allowed, when = w.judge(w.caller, name, err, allowed[:len(allowed)-1]), "without a kill"
	}
	w.buckets[name] = w.expect(name, when, allowed...)
	if !w.buckets[name].has(holdsFiles) {
		w.values[name]["new"], err = w.store(name, "new", 100)
		w.require("availability", err)
	}
}

// retry checks the state that a kill has left, and creates the bucket again. It returns the specifications that the bucket
// may have afterwards.
func (w *sweep) retry(name, when string, pending []spec, retry caller) []spec {
	_, writeErr := w.store(name, "early", 100)
	_, exists, err := w.observe(name)
	w.require("availability", err)
	if !exists && writeErr == nil {
		w.fail("creation", "%s, %s has accepted a write, but does not exist", when, name)
	}
	if !exists {
		_, err = w.create(retry, name, 0)
		return w.judge(retry, name, err, pending)
	}
	had := w.expect(name, when, pending...)
	if retry.name == w.caller.name && had != retry.want {
		return []spec{had} // The predecessor's creation has finished, and some callers would change that bucket.
	}
	_, _ = w.create(retry, name, 0) // Whether the retry fails or accepts the bucket, it must change no setting.
	return []spec{had}
}

// judge returns the specifications that a bucket may have after a creation that has run to its end. The creation may finish a
// pending one, but then must not claim to have created the bucket.
func (w *sweep) judge(c caller, name string, err error, pending []spec) []spec {
	switch {
	case err != nil && len(pending) == 0:
		w.fail("creation", "%s cannot create %s: %v", c.name, name, err)
	case err != nil:
		return pending
	case c.isStrict || c.want != spec{}:
		return []spec{c.want}
	}
	return append(pending, c.want) // A request without settings only needs a bucket.
}

// expect checks that a bucket has one of the allowed specifications, and no object of its predecessor.
func (w *sweep) expect(name, when string, allowed ...spec) spec {
	got, exists, err := w.observe(name)
	w.require("availability", err)
	if !exists {
		w.fail("creation", "%s, %s does not exist", when, name)
	}
	i := slices.IndexFunc(allowed, func(s spec) bool {
		return got == s || s.redundancy == "" && got == spec{tableRedundancy, s.features}
	})
	if i < 0 {
		w.fail("creation", "%s, %s has %v; want one of %v", when, name, got, allowed)
	}
	if !got.has(holdsFiles) {
		w.require("availability", w.checkObjects(name, w.values[name]))
	}
	return allowed[i]
}

func (w *sweep) newName() string {
	w.names++
	name := fmt.Sprint("name", w.names)
	w.values[name] = map[string]string{"old-small": "", "old-large": ""}
	return name
}

// makePast gives a name its predecessor, and returns the specification of a creation that is still pending.
func (w *sweep) makePast(name string) (pending []spec) {
	had, by := w.past.had, byDeclaration
	switch {
	case w.past.name == fresh:
		return nil
	case w.past.name == interrupted:
		if w.interrupt(name, w.pendingStep) {
			return []spec{had}
		}
		// The steps of a background task have shifted the kill.
		w.require("setup", w.remove(context.Background(), name, had, false))
		return nil
	case had.has(holdsFiles):
		by = byFileSystem
	}
	_, err := w.create(caller{creator: by, want: had}, name, 0)
	w.require("setup", err)
	for key, size := range map[string]int{"old-small": 100, "old-large": 260 << 10} {
		if had.has(holdsFiles) {
			err = w.site.mounter(name)(func(m mount) error { return m.fs.WriteFile(key, contentOf(size), 0o600) })
		} else {
			_, err = w.store(name, key, size)
		}
		w.require("setup", err)
	}
	w.require("setup", w.remove(context.Background(), name, had, w.names%2 == 0))
	return nil
}

// interrupt kills the creation of the predecessor after a step, and reports whether the bucket is absent.
func (w *sweep) interrupt(name string, step int) bool {
	_, _ = w.create(caller{creator: byCommand, want: w.past.had}, name, step) // The observation has the result.
	_, exists, err := w.observe(name)
	w.require("availability", err)
	return !exists
}

func (w *sweep) findPendingStep() {
	for w.interrupt(w.newName(), w.pendingStep+1) {
		w.pendingStep++
	}
	if w.pendingStep == 0 {
		w.fail("creation", "a bucket with %v exists after the first step of its creation", w.past.had)
	}
}

// create runs a creation. Unless step is 0, it kills the server and the command after that step, and restarts the server.
func (w *sweep) create(c caller, name string, step int) (wasKilled bool, err error) {
	m := w.gateway
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	run := func() error { return c.create(w.visitor, ctx, name, c.want) }
	if c.create == nil { // A container creates its buckets when it starts.
		m.stop()
		m.declaredBuckets = name
		m.start()
		m.declaredBuckets = ""
		p := m.process
		run = func() error { return p.await(m, startWait) }
	}
	t := newTrap(int64(step), countSteps(m))
	m.process.mounts.trap.Store(t)
	done := make(chan error, 1)
	go func() { done <- run() }()
	select {
	case err = <-done:
		m.process.mounts.trap.Store(nil)
		close(t.release)
		w.steps = step - int(t.left.Load())
	case <-t.sprung:
		if t.disk != m.system {
			time.Sleep(bubble.Latency / 2) // The other replicas of the step store their records too.
		}
		m.end(intact)
		close(t.release)
		cancel()
		wasKilled, err = true, <-done
		w.faults.Add(1)
		w.require("recovery", startAll(m))
		time.Sleep(settleTime)
	}
	w.logf("%s creates %s with %v; killed at step %d: %t; %.600v", c.name, name, c.want, step, wasKilled, err)
	return wasKilled, err
}

// settleTime is long enough for the keeper to continue a change of the layout after a start.
const settleTime = time.Second

// countSteps returns a filter for a trap, which passes the first fsync of each step.
func countSteps(m *machine) func(*disk, vfs.Op) bool {
	var last atomic.Int64
	return func(d *disk, op vfs.Op) bool {
		switch {
		case !isSync(op):
			return false
		case d == m.system && path.Ext(op.Path) == ".log":
			last.Store(now()) // The copies of the layout in the logs belong to the same step.
			return true
		}
		// An open segment keeps the temporary name under which it was created.
		return isLog(op.Path) && strings.Contains(op.Path, ".seg") && last.Swap(now()) != now()
	}
}

// prepareOffsite creates the original in a second cluster.
func (v visitor) prepareOffsite(s spec) error {
	v.foci = v.secondSite().commander()
	return v.createByDeclaration(context.Background(), original, s)
}

func (v visitor) prepareImport(s spec) error {
	v.require("setup", v.addStore(v.site))
	return v.prepareOffsite(s)
}

func (v visitor) createByImport(ctx context.Context, name string, _ spec) error {
	return v.run(ctx, "import", "store/"+original, name)
}

func (v visitor) prepareMirror(s spec) error {
	v.require("setup", v.prepareOffsite(s))
	return v.offsite.run("destination", "add", "copy", "foci", v.site.remotes()[0], "--secret", v.site.credential())
}

// createByMirror removes the mirror again, so that its job does not complete the bucket behind the test's back.
func (v visitor) createByMirror(ctx context.Context, name string, _ spec) error {
	v.foci = v.offsite.commander()
	err := v.run(ctx, "mirror", "add", original, "copy/"+name, "--adopt")
	_ = v.run(context.Background(), "mirror", "rm", original) // A failed command may have added no mirror.
	return err
}

func (v visitor) prepareRestore(s spec) error {
	by := byDeclaration
	if s.has(holdsFiles) {
		by = byFileSystem
	}
	v.require("setup", by.create(v, context.Background(), original, s))
	return v.site.run("backups", "create", v.repository(), "--plain", "--bucket", original)
}

func (v visitor) createByRestore(ctx context.Context, name string, _ spec) error {
	return v.run(ctx, "restore", v.repository(), "--bucket", original, "--as", name)
}
