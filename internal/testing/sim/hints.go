package sim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// hint records that a group may be missing records of an object.
type hint struct {
	id     foci.ID
	missed foci.Group
}

// keeper stores and delivers a node's hints, and is unrelated to the keepers of the layout. It runs
// in the node's process, and the node also relays requests over the keeper's channels.
type keeper struct {
	*node
	client *client
	kept   map[hint]object.Missed // the keys survive a crash; the missed versions do not
	at     hint                   // hint being delivered; zero if none
	again  bool                   // the same hint arrived again during delivery
	waits  bool                   // a delivery is scheduled
}

func newKeeper(n *node) *keeper {
	n.proc.Serve = func(payload any, reply func(any)) {
		n.receive(payload.(*parcel), func(a quorum.Answer) { reply(a) })
	}
	return &keeper{node: n, client: newClient(n.cluster, 100+int(n.at), n), kept: map[hint]object.Missed{}}
}

// repair makes two groups agree on one object by read repair: an ordinary read that asks only the
// given groups.
func (k *keeper) repair(id foci.ID, from foci.Version, groups []foci.Group, done func(error)) {
	k.client.learn()
	cfg := k.client.config(foci.All)
	cfg.Plan.Groups = groups
	cfg.Owners = k.groups
	r := quorum.NewRepair(cfg, id, from)
	k.client.runAmong(r, cfg.Deadline, groups, func() {
		_, err := r.Result()
		done(err)
	})
}

// bring serves a Hint request that has Now set. It replies once the other group is up to date.
func (k *keeper) bring(m *wire.Hint, reply func(quorum.Answer)) {
	if m.Missed == m.Group { // the records that this replica received by transfer are unconfirmed
		k.confirm(m, reply)
		return
	}
	born := k.born
	k.repair(m.ID, k.disk.log(m.ID).ReplicaState().Base, []foci.Group{m.Group, m.Missed}, func(err error) {
		switch {
		case !k.up || k.born != born:
		case foci.KindOf(err) == foci.Outbid:
			k.confirm(m, reply)
		case err != nil:
			reply(quorum.Answer{Err: err})
		default:
			k.Brought++
			reply(quorum.Answer{Msg: &wire.HintReply{Epoch: m.Epoch}})
		}
	})
}

// keep serves Hint. It replies when the hint is on disk.
func (k *keeper) keep(m *wire.Hint, reply func(quorum.Answer)) {
	if m.Now {
		k.bring(m, reply)
		return
	}
	born := k.born
	k.After(k.Between(100*time.Microsecond, 4*time.Millisecond), func() {
		if !k.up || k.born != born {
			return
		}
		h := hint{m.ID, m.Missed}
		missed := k.kept[h]
		missed.Add(m.Version)
		k.kept[h] = missed
		k.again = k.again || k.at == h
		k.Hinted++
		k.plan()
		reply(quorum.Answer{Msg: &wire.HintReply{Epoch: m.Epoch}})
	})
}

// plan schedules the delivery of a hint.
func (k *keeper) plan() {
	if k.waits || len(k.kept) == 0 {
		return
	}
	k.waits = true
	k.After(k.Between(10*time.Millisecond, 400*time.Millisecond), func() {
		k.waits = false
		k.deliver()
	})
}

// deliver picks one hint and copies the object's missing records to the hint's group.
func (k *keeper) deliver() {
	if !k.up || k.at != (hint{}) {
		k.plan()
		return
	}
	all := slices.SortedFunc(maps.Keys(k.kept), func(a, b hint) int {
		return cmp.Or(slices.Compare(a.id[:], b.id[:]), cmp.Compare(a.missed, b.missed))
	})
	if len(all) == 0 { // the directory was lost
		return
	}
	h := all[k.Rand.IntN(len(all))]
	own := k.layouts[k.cluster.epoch].groupOf(k.node.at, arcOf(h.id))
	if own == 0 || h.missed == own { // the object has moved away, or the node has become the owner that missed it
		if k.mutant != HintsLeft {
			delete(k.kept, h)
		}
		k.plan()
		return
	}
	from := k.kept[h].From
	k.at, k.again, k.kept[h] = h, false, object.Missed{}
	k.settle(h.id, from, []foci.Group{own, h.missed}, func(err error) {
		switch missed, kept := k.kept[h]; {
		case err != nil && kept:
			missed.Add(from)
			k.kept[h] = missed
		case err == nil && !k.again:
			delete(k.kept, h)
			k.Delivered++
		}
		k.at = hint{}
		k.plan()
	})
}

// crash discards the in-memory state. Hints on disk survive.
func (k *keeper) crash() {
	for h := range k.kept {
		k.kept[h] = object.Missed{Any: true}
	}
	k.client.shell.leave()
	k.client.shell = newShell(k.client)
	k.at = hint{}
	k.plan()
}
