package soak

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/foci-store/foci/internal/operate/topology"
)

// fault breaks something, and returns when every disk is mounted and every node runs again.
//
// A short fault usually ends before the delay of healing. A stall can make it last longer, so every fault must allow for
// healing to have acted.
type fault struct {
	name   string
	inject func(*soak)
}

// basicFaults are the faults of a run in CI. [TestGrowth] covers a killed node that restarts soon.
var basicFaults = []fault{
	{"a disk dies, is healed around, and is replaced later", func(s *soak) {
		d := s.pickDisk()
		s.killDisks(d)
		s.awaitRedundancy(d)
		s.replace(d)
	}},
	{"a disk dies and is replaced soon", func(s *soak) {
		d := s.pickDisk()
		s.killDisks(d)
		s.replace(d)
	}},
	{"a disk is unmounted and returns soon", func(s *soak) { s.remount(false) }},
	{"the leader is killed and returns after its rebuild", func(s *soak) { s.restart(s.pickLeader(), true) }},
	{"a disk is unmounted and returns after its rebuild", func(s *soak) { s.remount(true) }},
}

// allFaults are the faults of a long run.
var allFaults = append(slices.Clone(basicFaults), []fault{
	{"the leader is killed and restarts soon", func(s *soak) { s.restart(s.pickLeader(), false) }},
	{"a node is killed and restarts soon", func(s *soak) { s.restart(s.pickNode(), false) }},
	{"a node is killed and returns after its rebuild", func(s *soak) { s.restart(s.pickNode(), true) }},
	{"a disk loses its unsynced writes and returns soon", func(s *soak) {
		d := s.pickDisk()
		s.killDisks(d)
		if d.hasRecovered { // Healing would retire a disk that keeps failing.
			s.replace(d)
			return
		}
		d.unmount()
		d.reconnect()
	}},
	{"a disk is unmounted and returns when its rebuild has begun", func(s *soak) {
		d := s.unmountDisk()
		s.await("the rebuild begins", func(v *view) error {
			if len(v.layout.Moves) == 0 && v.owns(d) {
				return errors.New("no data is moving")
			}
			return nil
		})
		d.mount()
	}},
	{"two disks die, are healed around, and are replaced later", func(s *soak) {
		first, second := s.pickDisk(), s.pickDisk()
		for second.group%2 == first.group%2 {
			second = s.pickDisk()
		}
		s.killDisks(first, second)
		s.awaitRedundancy(first, second)
		s.replace(first)
		s.replace(second)
	}},
}...)

// deck deals each element once, in random order, before it repeats any element. Independent choices would sometimes fail
// one disk so often that healing treats the disk as flapping, and waits for a long time before it takes the disk back.
type deck[T any] []T

func (d *deck[T]) deal(rng *rand.Rand, all []T) T {
	if len(*d) == 0 {
		for _, i := range rng.Perm(len(all)) {
			*d = append(*d, all[i])
		}
	}
	next := (*d)[0]
	*d = (*d)[1:]
	return next
}

func (s *soak) pickDisk() *disk { return s.diskDeck.deal(s.rng, s.disks) }

func (s *soak) pickNode() *node { return s.nodeDeck.deal(s.rng, s.mortalNodes()) }

// mortalNodes returns all nodes but the elder.
func (s *soak) mortalNodes() []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n == s.elder })
}

// pickLeader returns the keepers' leader, or another keeper if the elder is the leader.
func (s *soak) pickLeader() (picked *node) {
	s.await("the keepers have a leader", func(v *view) error {
		keepers := v.layout.Keepers
		i := slices.IndexFunc(keepers, func(k topology.KeeperStatus) bool { return k.Leader })
		if i < 0 {
			return fmt.Errorf("the keepers are %+v", keepers)
		}
		if keepers[i].Name == s.elder.name {
			i = (i + 1) % len(keepers)
		}
		picked = s.nodes[slices.IndexFunc(s.nodes, func(n *node) bool { return n.name == keepers[i].Name })]
		return nil
	})
	return picked
}

// restart kills a node and starts it again, optionally after the cluster has healed around the node.
func (s *soak) restart(n *node, afterRebuild bool) {
	s.logf("  killing the node %s", n.name)
	s.kill(n)
	s.awaitProgress(2)
	s.compareAnswers()
	if afterRebuild {
		s.awaitRedundancy(n.disks...)
	}
	s.logf("  starting the node %s", n.name)
	s.start(n)
}

func (s *soak) killDisks(disks ...*disk) {
	for _, d := range disks {
		s.logf("  killing the disk %s", d.name)
		d.kill()
	}
	s.awaitFailure(disks...)
}

func (s *soak) unmountDisk() *disk {
	d := s.pickDisk()
	s.logf("  unmounting the disk %s", d.name)
	d.unmount()
	s.awaitFailure(d)
	return d
}

// awaitFailure waits until the nodes report the disks as failed. A later report of a working disk is therefore not stale.
func (s *soak) awaitFailure(disks ...*disk) {
	s.await("the nodes notice the failed disks", func(v *view) error {
		for _, d := range disks {
			if b := v.backend(d); b == nil || b.Disk == "" {
				return fmt.Errorf("the disk %s has the report %+v", d.name, b)
			}
		}
		return nil
	})
	s.awaitProgress(1)
	s.compareAnswers()
}

func (s *soak) replace(d *disk) {
	s.logf("  mounting a blank disk as %s", d.name)
	d.unmount()
	d.mountBlank()
}

// remount unmounts a disk and mounts it again, optionally after the cluster has healed around the disk.
func (s *soak) remount(afterRebuild bool) {
	d := s.unmountDisk()
	if afterRebuild {
		s.awaitRedundancy(d)
	}
	d.requireEmptyMountPoint()
	s.logf("  mounting the disk %s", d.name)
	d.mount()
}
