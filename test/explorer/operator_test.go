package explorer

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The cluster may refuse the commands in this file, for example because a change is running. A refusal is only logged.

const maxMachines = 5

// redundancies returns the replicas and codes that fit on a number of disks.
func redundancies(disks int) (all []string) {
	for _, choice := range []struct {
		name  string
		disks int
	}{{"3", 3}, {"2+2", 4}, {"3+2", 5}, {"5", 5}, {"4+2", 6}} {
		if choice.disks <= disks {
			all = append(all, choice.name)
		}
	}
	return all
}

func isCode(redundancy string) bool { return strings.Contains(redundancy, "+") }

func redundancyFlag(redundancy string) string {
	if isCode(redundancy) {
		return "--erasure=" + redundancy
	}
	return "--replicas=" + redundancy
}

// change runs a command that moves data. The next steps may begin while the command is running.
func (l *life) change(r *rand.Rand, args ...string) {
	l.busy(r)
	l.changed()
	run, done := l.site.prepare(args...), make(chan struct{})
	l.commands.Add(1)
	go func() {
		defer close(done)
		defer l.commands.Add(-1)
		_ = l.site.logged(args, run)
	}()
	if l.plan.uses("interruptions") {
		l.interrupt(r)
	}
	if r.IntN(2) == 0 {
		<-done
	}
}

func (l *life) addDisk(r *rand.Rand) {
	m := pick(r, l.site.members())
	if m == nil {
		return
	}
	l.busy(r)
	l.halt(m)
	l.logf("add %s", m.addDisk(drawDiskSize(r)).name)
	if l.plan.uses("interruptions") {
		m.start()
		l.interrupt(r)
	}
	l.restart(m)
	l.changed()
}

func (l *life) removeDisk(r *rand.Rand) {
	if d, ok := l.site.status().find(pick(r, l.site.disks())); ok {
		l.change(r, "backend", "remove", d.ID, "--yes", "--wait")
	}
}

func (l *life) addMachine(r *rand.Rand) {
	member := pick(r, l.site.members())
	if member == nil || len(l.site.machines) >= maxMachines {
		return
	}
	m := l.site.addMachine(drawDisks(r, 2))
	l.require("setup", l.site.invite(m, member))
	l.busy(r)
	l.restart(m)
	l.changed()
}

func (l *life) removeMachine(r *rand.Rand) {
	if staying := where(l.site.machines, func(m *machine) bool { return !m.isLeaving }); len(staying) > 1 {
		m := pick(r, staying)
		m.isLeaving = true
		l.change(r, "node", "remove", m.name, "--yes", "--wait")
	}
}

// retire takes away the machines and disks whose removal has finished.
func (l *life) retire(s status) {
	type node struct{ Name string }
	nodes, _ := query[node](l.site, "node", "ls") // The command fails if a node is down, but lists all nodes.
	if len(nodes) == 0 || len(s.Machines) == 0 {
		return
	}
	for _, m := range where(l.site.machines, func(m *machine) bool { return m.isLeaving }) {
		if !slices.Contains(nodes, node{m.name}) {
			l.halt(m)
			l.site.machines = slices.DeleteFunc(l.site.machines, func(o *machine) bool { return o == m })
		}
	}
}

func (l *life) recodeCluster(r *rand.Rand) {
	if choice := pick(r, redundancies(len(l.site.disks()))); choice != "" {
		l.change(r, "redundancy", choice, "--yes")
	}
}

func (l *life) recodeBucket(r *rand.Rand) {
	choice, b := pick(r, redundancies(len(l.site.disks()))), pick(r, l.buckets)
	switch {
	case choice == "":
	case r.IntN(6) == 0:
		l.change(r, "bucket", "set", b.Name, "--erasure-min-size", pick(r, []string{"16KiB", "256KiB"}), "--yes", "--wait")
	default:
		l.change(r, "bucket", "set", b.Name, redundancyFlag(choice), "--yes", "--wait")
	}
}

// enableVersioning pauses the clients, because the model must know whether a write adds a version.
// switchVersioning enables the versioning of a bucket, or suspends it.
func (l *life) switchVersioning(r *rand.Rand) {
	b := pick(r, where(l.buckets, func(b *bucket) bool { return !b.IsLocked && !b.isMirrored.Load() }))
	if b == nil {
		return
	}
	b.isFrozen.Store(true)
	if l.thaw(b) == nil && len(l.site.members()) > 0 {
		l.logf("write most keys: %v", l.fill(r, pick(r, l.site.members())))
	}
}

// thaw completes the switch of a frozen bucket's versioning.
func (l *life) thaw(b *bucket) error {
	state := "enabled"
	if b.isVersioned.Load() {
		state = "suspended"
	}
	err := l.site.run("bucket", "set", b.Name, "--versioning", state)
	if err == nil {
		time.Sleep(2 * time.Second)
		b.isVersioned.Store(state == "enabled")
		b.wasVersioned.Store(true)
		b.isFrozen.Store(false)
	}
	return err
}

// reconfigure changes a setting that must not affect the content.
func (l *life) reconfigure(r *rand.Rand) {
	flag := pick(r, []string{"--compress=all", "--compress=off", "--encrypt", "--no-encrypt"})
	l.busy(r)
	b := pick(r, l.buckets)
	b.isEncrypted = b.isEncrypted && flag != "--no-encrypt"
	if flag == "--encrypt" {
		b.gainsEncryption.Store(true)
	}
	_ = l.site.run("bucket", "set", b.Name, flag)
}

// reboot stops a machine if foci node can-stop agrees. Requests and a backup must succeed while the machine is down.
func (l *life) reboot(r *rand.Rand) {
	m := pick(r, l.site.members())
	if m == nil || len(l.site.machines) < 3 || !l.promise().isSteady() || l.site.run("node", "can-stop", m.name) != nil {
		return
	}
	l.halt(m)
	l.faults.Add(1)
	l.isCovered = l.commands.Load() == 0 // The other nodes need no time to notice a clean stop.
	l.probe(r)
	l.backUp(r)
	l.restart(m)
	l.changed()
}

// maintain runs a command that must not affect the content.
func (l *life) maintain(r *rand.Rand) {
	l.busy(r)
	_ = l.site.run(pick(r, [][]string{{"gc"}, {"gc", "--wait"}, {"compact"}, {"scrub"}, {"repair", "run"}})...)
}

func (l *life) createBucket(p bucketPlan) {
	args := []string{"bucket", "create", p.Name}
	args = append(args, p.Flags...)
	if p.IsLocked {
		args = append(args, "--object-lock")
	}
	l.require("setup", l.site.run(args...))
	b := &bucket{bucketPlan: p, isEncrypted: slices.Contains(p.Flags, "--encrypt")}
	b.isVersioned.Store(p.IsLocked)
	b.wasVersioned.Store(p.IsLocked)
	if p.IsVersioned && !p.IsLocked {
		l.require("setup", l.thaw(b))
	}
	if p.Quota > 0 {
		l.require("setup", l.site.run("bucket", "set", p.Name, "--quota-objects", strconv.Itoa(p.Quota)))
	}
	l.buckets = append(l.buckets, b)
}
