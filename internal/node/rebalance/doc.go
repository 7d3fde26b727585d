// Package rebalance fills a node's backends when they take over token ranges of their group's ring.
// That happens when a backend is new, has lost its directory, or gets a larger share
// (docs/adr/0036). Package rangetransfer decides which old owners to pull from, and when enough has
// been pulled.
//
// A [Filler] takes each move through these steps:
//
//  1. Copy: pull the ranges while the old owner still serves them, and propose the layout that
//     switches ownership.
//  2. Merge: pull the remaining writes, earlier versions and compare-and-set promises. The new
//     owner is out of quorum for the ranges during this stage.
//  3. Delete ghosts, which are objects that all other replicas have deleted, and propose the layout
//     that ends the move.
//
// A backend that has given ranges away then drops ("forgets") their objects.
//
// A Filler also does its backends' work in a change of groups, which package regroup plans. Such a change uses
// the same pulls, for one set of groups and for all token ranges of the backend.
//
// A pull descends the digest tree, lists the objects of the cells that differ, and fetches the logs
// of the differing objects in batches. Data that is already present therefore costs little, and an
// interrupted pull resumes where it stopped. A move also resumes after a restart (docs/adr/0036).
//
// A pull seeks for each record. A stage that copies a lot of data therefore first runs prefills, which copy in the
// order of the old owners' logs; see prefill.go. The pulls then find little to copy. A [Source] is the old owner's side
// of both pulls and prefills.
//
// If a source cannot read a record, the backend takes the record from another old owner. If no owner has an intact copy, the backend
// stores a loss marker, whose reads fail like those of the damaged record.
//
// Filling is throttled, because the nodes keep serving regular requests. The device's scheduler makes a backend yield
// to clients, and a configured rate is an upper limit.
//
// Goroutines: [Filler.Run] starts one for each backend that has work, and that goroutine waits for
// the pulls that it starts. Filler.mu guards the per-backend state. Filler.mu and promiseTracker.mu
// are never held together.
package rebalance
