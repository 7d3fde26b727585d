package sim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// hint records that a group may be missing records of an object.
type hint struct {
	id     foci.ID
	missed foci.Group
}

// hintService stores and delivers a node's hints. It runs in the node's process, and the node also
// relays requests over the service's channels.
type hintService struct {
	*node
	client      *client
	stored      map[hint]object.Missed // the keys survive a crash; the missed versions do not
	delivering  hint                   // hint being delivered; zero if none
	storedAgain bool                   // the same hint arrived again during delivery
	repairing   map[string]bool        // repairing holds the buckets in which a reader's repair is running.
	joined      repair.Joined[hint]    // joined holds the readers' requests for each running repair.
	scheduled   bool                   // a delivery is scheduled
}

func newHintService(n *node) *hintService {
	n.proc.Serve = func(payload any, reply func(any)) {
		n.receive(payload.(*envelope), func(a quorum.Answer) { reply(a) })
	}
	return &hintService{node: n, client: newClient(n.cluster, 100+int(n.at), n), stored: map[hint]object.Missed{}, repairing: map[string]bool{}}
}

// storeHint serves Hint. It replies when the hint is on disk.
func (k *hintService) storeHint(m *wire.Hint, reply func(quorum.Answer)) {
	if m.Now {
		k.limitRepair(m, reply)
		return
	}
	incarnation := k.incarnation
	k.After(k.Between(100*time.Microsecond, 4*time.Millisecond), func() {
		if !k.up || k.incarnation != incarnation {
			return
		}
		h := hint{m.ID, m.Missed}
		missed := k.stored[h]
		missed.Add(m.Version)
		k.stored[h] = missed
		k.storedAgain = k.storedAgain || k.delivering == h
		k.Hinted++
		k.scheduleDelivery()
		reply(quorum.Answer{Msg: &wire.HintReply{Epoch: m.Epoch}})
	})
}

// scheduleDelivery schedules the delivery of a hint.
func (k *hintService) scheduleDelivery() {
	if k.scheduled || len(k.stored) == 0 {
		return
	}
	k.scheduled = true
	k.After(k.Between(10*time.Millisecond, 400*time.Millisecond), func() {
		k.scheduled = false
		k.deliver()
	})
}

// deliver picks one hint and copies the object's missing records to the hint's group.
func (k *hintService) deliver() {
	if !k.up || k.delivering != (hint{}) {
		k.scheduleDelivery()
		return
	}
	all := slices.SortedFunc(maps.Keys(k.stored), func(a, b hint) int {
		return cmp.Or(slices.Compare(a.id[:], b.id[:]), cmp.Compare(a.missed, b.missed))
	})
	if len(all) == 0 { // the directory was lost
		return
	}
	h := all[k.Rand.IntN(len(all))]
	own := k.layouts[k.cluster.epoch].groupOf(k.node.at, rangeOf(h.id))
	// The object may have moved away, a group may have left, or the node itself may have become the owner in the hinted
	// group.
	if !slices.Contains(k.members(), own) || !slices.Contains(k.members(), h.missed) || h.missed == own {
		if k.mutant != HintsLeft {
			delete(k.stored, h)
		}
		k.scheduleDelivery()
		return
	}
	from := k.stored[h].From
	k.delivering, k.storedAgain, k.stored[h] = h, false, object.Missed{}
	k.repair(repair.Job{ID: h.id, From: from, One: own, Other: h.missed}, func(err error) {
		switch missed, kept := k.stored[h]; {
		case err != nil && kept:
			missed.Add(from)
			k.stored[h] = missed
		case err == nil && !k.storedAgain:
			delete(k.stored, h)
			k.Delivered++
		}
		k.delivering = hint{}
		k.scheduleDelivery()
	})
}

// crash discards the in-memory state. Hints on disk survive.
func (k *hintService) crash() {
	for h := range k.stored {
		k.stored[h] = object.Missed{Any: true}
	}
	k.client.shell.kill()
	k.client.shell = newShell(k.client)
	k.delivering, k.repairing, k.joined = hint{}, map[string]bool{}, repair.Joined[hint]{}
	k.scheduleDelivery()
}
