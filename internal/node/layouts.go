package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/keeper"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	changeTimeout = 20 * time.Second
	maintainEvery = 3 * time.Second

	catchUpTimeout = 3 * time.Second
)

// claimBackoff spaces the attempts of [layoutService.reclaim].
var claimBackoff = backoff.Policy{First: 2 * time.Second, Max: time.Minute}

// layoutService changes and adopts layouts. It runs the node's keeper and serves the layout changes
// that administrators request. The adoption of a committed layout is in adopt.go.
type layoutService struct {
	*env
	backends *backendSet
	disks    *diskWatcher
	guard    *quorumGuard
	slow     *slowRequests
	keyFile  *keyFile
	copies   *layoutCopies
	observer healerHost

	keeper     atomic.Pointer[keeper.Keeper] // nil until the node starts serving
	recovering atomic.Bool                   // true during a keeper recovery
	adopting   atomic.Uint64                 // epoch that the backends have adopted or are adopting

	turn      chan struct{} // capacity 1; see takeTurn
	keyFailed keyFailure    // guarded by turn

	searches sync.Map // searches maps a bucket's name to its *complianceSearch.
}

// startKeeper starts this node's keeper, which takes part in the consensus on layout changes.
func (ls *layoutService) startKeeper() {
	ls.turn = make(chan struct{}, 1)
	ls.keeper.Store(keeper.Start(keeper.Config{
		FS: ls.nodeDir.FS(), Dir: ls.cfg.Dir, Node: ls.self, Log: event.Of(ls.log, event.Keeper),
		Host: keeperHost{ls},
	}))
}

// lostEpoch implements [keeper.Host.LostEpoch]. It returns the newest epoch that a backend has used but
// that the node's current layout does not account for, or 0 if there is no such epoch.
func (ls *layoutService) lostEpoch() foci.Epoch {
	last := ls.guard.missingEpoch() // The backend that has used this epoch may have been closed since.
	for _, b := range ls.backends.list() {
		e, now := b.Epoch(), ls.layout.Load()
		if e > last && now != nil && uint64(e) != ls.adopting.Load() && (e > now.Epoch || now.CheckNotDiscarded(e) != nil) {
			last = e
		}
	}
	return last
}

// adoptCommitted adopts a layout that the keepers have committed.
func (ls *layoutService) adoptCommitted(l *layout.Layout) {
	if err := ls.peer.Load().Adopt(l); err != nil {
		event.Of(ls.log, event.Layout).Error("a new layout cannot be adopted", "epoch", l.Epoch, "err", err)
	}
}

// serveWithBody receives a request's complete body and then serves the request on a new goroutine.
func (ls *layoutService) serveWithBody(in *mesh.Incoming, answer func(context.Context, []byte) ([]byte, error)) {
	in.Collect(func(err error) {
		if err == nil && ls.keeper.Load() == nil {
			err = errStarting
		}
		if err != nil {
			in.Fail(err)
			return
		}
		ls.slow.start(in, func(in *mesh.Incoming) {
			ctx, cancel := context.WithTimeout(ls.running, changeTimeout)
			defer cancel()
			reply, err := answer(ctx, in.Body)
			if err != nil {
				in.Fail(err)
				return
			}
			in.Reply(nil, reply)
		})
	})
}

// change serves an administrator's layout change. For a dry run it only reports the transfers and their impact.
func (ls *layoutService) change(in *mesh.Incoming, m *wire.Change) {
	if ls.keeper.Load() == nil {
		in.Fail(errStarting)
		return
	}
	var q status.ChangeRequest
	if err := json.Unmarshal(m.Request, &q); err != nil {
		in.Fail(foci.Errorf(foci.Invalid, "cannot parse the layout change request: %w", err))
		return
	}
	ls.catchUp(q.SeenEpoch)
	q.SeenEpoch = 0 // Some requests are refused if any other field is set.
	if q.Conditional != nil {
		q.Change = q.Conditional.Change
	}
	if err := cmp.Or(ls.checkMayAddNodes(&in.From, &q), checkMayChangeGateways(&in.From, &q)); err != nil {
		in.Fail(err)
		return
	}
	done, err := ls.applyConditionally(q, !m.Plan)
	if !m.Plan {
		ls.auditChange(in, q, done, err)
	}
	_ = status.Respond(in, done, err)
}

// catchUp waits for the layout that a requester has seen. Without that layout, this node could refuse a change that
// depends on the previous change, such as adding a disk to a new node.
func (ls *layoutService) catchUp(seen foci.Epoch) {
	if p := ls.peer.Load(); seen > ls.layout.Epoch() {
		// Ignoring the error is safe, because the keepers refuse a change that is based on an outdated layout.
		_ = p.AwaitLayout(ls.running, seen, p.Now()+catchUpTimeout)
	}
}

// applyRequest builds the layout that an administrator requested, and commits the layout if commit is
// true.
func (ls *layoutService) applyRequest(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	if err := cmp.Or(ls.stuckError(), q.CheckCombination()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	switch b := q.Bucket; {
	case q.Gateways != nil:
		return ls.setGateways(ctx, q, commit)
	case q.Revocations != nil:
		return ls.changeRevocations(ctx, q, commit)
	case q.Risks != nil:
		return epochOf(ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) { return q.Risks.Apply(l.Layout) }))
	case q.Healing != nil, q.Maintenance != nil:
		return ls.changeHealing(ctx, q, commit)
	case q.Groups != nil:
		return ls.changeGroups(ctx, q, commit)
	case q.DefaultErasure != nil:
		return ls.setDefaultErasure(ctx, q, commit)
	case q.DefaultCompression != "":
		return ls.setDefaultCompression(ctx, q, commit)
	case q.DropS3Authority:
		return ls.dropS3Authority(ctx, q, commit)
	case q.SetBucket != nil, q.PrefixQuota != nil, len(q.Batch) > 0:
		return ls.setSettings(ctx, q, commit)
	case q.HistoryLimit != nil:
		return ls.setHistoryLimit(ctx, q, commit)
	case q.Recover != nil:
		return ls.recoverKeepers(ctx, q, commit)
	case q.RotateKey != "":
		return ls.rotateKey(ctx, q, commit)
	case b != nil && b.Remove && !b.IsExport && ls.isLocked(b.Name):
		return ls.removeLockedBucket(ctx, q, commit)
	case b != nil && b.FileSystem && !b.Remove:
		return ls.createFileSystem(ctx, q, commit)
	case b != nil: // With a default erasure code, S3 requests create and remove buckets in the layout.
		leave, err := ls.takeTurn(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
	case !q.Refill.IsZero(), !q.Merge.IsZero():
		return ls.refill(ctx, q, commit)
	}
	return ls.changeMembersOrBucket(ctx, q, commit)
}

// changeMembersOrBucket serves the requests that [layoutService.buildLayout] applies.
func (ls *layoutService) changeMembersOrBucket(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	if err := ls.checkGiveUp(ctx, q.GiveUp); err != nil {
		return nil, err
	}
	if err := cmp.Or(ls.checkTakeoverCanFinish(ctx, q.GiveUp), ls.checkLostNodes(ctx, q.LostNodes)); err != nil {
		return nil, err
	}
	begun := false
	if commit && !q.Refill.IsZero() {
		var err error
		if begun, err = ls.disks.reinitialize(ctx, q.Refill, q.AcceptLoss); err != nil {
			return nil, err
		}
	}
	var impact json.RawMessage
	next, err := ls.changeLayout(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		next, err := ls.buildLayout(ctx, l, q)
		if err == nil && len(q.Remove)+len(q.RemoveNodes)+len(q.LostNodes) > 0 {
			next.AvoidDeadKeepers(l.KeeperIDs(), ls.isUp)
		}
		if err == nil {
			err = groupcheck.CheckReservations(l, next, q)
		}
		if err == nil && q.Bucket == nil {
			err = groupcheck.CheckBackends(ctx, inventoryTaker{ls}, l, next)
		}
		if err == nil && q.Bucket == nil {
			next, impact, err = ls.assess(ctx, &groupcheck.DiskChange{Request: q, Base: l, Next: next}, commit)
		}
		return next, err
	})
	if err != nil && begun && !errors.Is(err, errNoNewRefill) {
		ls.resolve(q.Refill) // keep trying, as for a directory that was detected as lost
	}
	if err != nil {
		return nil, err
	}
	done := describeChange(next, append(takingOver(next, &q.Change), q.Refill)...)
	done.Impact = impact
	return done, nil
}

// describeChange describes the range transfers that the new layout starts. It includes the running moves to
// the given backends, so that a command that accepts the loss for such a move can wait for it.
func describeChange(next *layout.Layout, also ...foci.BackendID) *status.Change {
	begun := slices.Clone(next.Moves)
	begun = slices.DeleteFunc(begun, func(m layout.Move) bool { return m.Began != next.Epoch && !slices.Contains(also, m.To) })
	return &status.Change{Epoch: next.Epoch, Transfers: begun.Transfers()}
}

// buildLayout returns the layout that results from applying q to l.
func (ls *layoutService) buildLayout(ctx context.Context, l *layout.Snapshot, q *status.ChangeRequest) (*layout.Layout, error) {
	if err := q.CheckEpoch(l.Epoch); err != nil {
		return nil, err
	}
	switch b := q.Bucket; {
	case b != nil && b.Remove && b.IsExport:
		if err := l.CheckExportRemoval(b.Name); err != nil {
			return nil, err
		}
		return l.EditBuckets().RemoveBucket(b.Name)
	case b != nil && b.Remove && l.IsLocked(b.Name):
		return nil, errBucketChanged
	case b != nil && b.Remove:
		if err := l.CheckRemoval(b.Name, b.FileSystem); err != nil {
			return nil, err
		}
		return l.EditBuckets().RemoveBucket(b.Name)
	case b != nil:
		return ls.createBucket(ls.running, l, b)
	case q.Automatic != nil && *q.Automatic:
		return l.EditMembers().MakeAutomatic()
	case q.Automatic != nil:
		return l.EditMembers().MakeManual()
	case !q.Cancel.IsZero():
		return l.EditMembers().Cancel(q.Cancel)
	case !q.GiveUp.IsZero():
		return l.EditMembers().GiveUp(q.GiveUp, ls.downDisks(ctx, l)...)
	case len(q.LostNodes) > 0:
		return l.EditMembers().RemoveLostNodes(q.LostNodes, ls.downDisks(ctx, l)...)
	}
	if q.Refill.IsZero() {
		if err := ls.checkAddedKeys(l, q.AddNodes); err != nil {
			return nil, err
		}
		change := q.Change
		change.AcceptLower = false // The disks get the permission to lower a tolerance only if they need it; see groupcheck.DiskChange.
		next, err := l.EditMembers().Change(&change, rand.Reader)
		if err == nil {
			err = cmp.Or(ls.backends.checkNewDirs(next), ls.backends.checkReservations(next), ls.checkDisks(l, next))
		}
		return next, err
	}
	return ls.buildRefill(l, q.Refill, q.AcceptLoss)
}

// changeLayout applies the callback to the current layout, and commits the result if commit is true.
// It retries if another change commits first. The why argument is recorded in the layout's history,
// and is empty for a step that continues an earlier change.
func (ls *layoutService) changeLayout(ctx context.Context, commit bool, why string, change layoutChange) (*layout.Layout, error) {
	if commit && ls.isUnmigrated() { // The keepers commit no other change before the migration.
		if err := ls.migrate(ctx); err != nil {
			return nil, err
		}
	}
	return ls.applyChange(ctx, commit, why, change)
}

// layoutChange returns the successor of a layout.
type layoutChange = func(*layout.Snapshot) (*layout.Layout, error)

// applyChange is like [layoutService.changeLayout], but does not migrate the layout first.
func (ls *layoutService) applyChange(ctx context.Context, commit bool, why string, change layoutChange) (*layout.Layout, error) {
	for attempt := 0; ; attempt++ {
		l := ls.layout.Load()
		if l == nil {
			return nil, foci.Errorf(foci.NotReady, "this node has no layout yet")
		}
		if err := cmp.Or(ls.guard.divergence(), ls.stuckError(), bucketConditionOf(ctx).check(l.Layout)); err != nil {
			return nil, err
		}
		next, err := change(l)
		if err == nil {
			err = l.CheckSuccessor(next)
		}
		if err == nil && commit {
			// A step of an earlier change does not reserve a turn, because another node has often taken the same step.
			err = ls.propose(ctx, l, next, why, attempt > 0 && why != "")
		}
		if err == nil && commit {
			bucketConditionOf(ctx).committed(next)
		}
		if foci.KindOf(err) == foci.StaleLayout && ctx.Err() == nil && ls.layout.Epoch() > l.Epoch {
			continue
		}
		return next, err
	}
}

// propose asks the keepers to commit the successor of a layout. It records the why argument in the history, unless that
// argument is empty. For the insists argument, see [keeper.Keeper.Insist].
func (ls *layoutService) propose(ctx context.Context, base *layout.Snapshot, next *layout.Layout, why string, insists bool) error {
	if why != "" {
		next.Record(time.Now(), why)
	}
	if insists {
		return ls.keeper.Load().Insist(ctx, base.Epoch, next)
	}
	return ls.keeper.Load().Propose(ctx, base.Epoch, next)
}

// isUp reports whether a node is this node or has a working path from it.
func (ls *layoutService) isUp(id foci.NodeID) bool {
	return id == ls.self || ls.peer.Load().Paths().IsUp(id)
}

// maintainMembers removes departing nodes from the layout once they have no backends. The keepers reject
// the removal while such a node is still a keeper. maintainMembers also adds keepers until there are
// three, and resumes changes of history limits and of object locks. Only the first keeper does this work. All keepers resume conversions.
func (ls *layoutService) maintainMembers(ctx context.Context) {
	drop := func(l *layout.Snapshot) (*layout.Layout, error) { return l.EditMembers().DropNodes() }
	addKeepers := func(l *layout.Snapshot) (*layout.Layout, error) { return l.EditKeepers().MoreKeepers(ls.isUp) }
	var lastEpoch foci.Epoch
	ticker := time.NewTicker(maintainEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		ls.retryUnsaved()
		l := ls.layout.Load()
		if l == nil {
			continue
		}
		if ls.resumeConversions(ctx, l); l.KeeperIDs()[0] != ls.self {
			continue
		}
		ls.resumeHistoryLimits(ctx, l)
		if l.Epoch == lastEpoch { // A running request confirms its own lock sooner.
			ls.resumeObjectLocks(ctx, l)
		}
		lastEpoch = l.Epoch
		change, why := drop, "nodes that were to leave have left"
		if _, err := drop(l); err != nil {
			change, why = addKeepers, "more nodes are keepers"
		}
		if _, err := change(l); err != nil {
			continue // there is nothing to do
		}
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		if _, err := ls.changeLayout(ctx, true, why, change); err != nil {
			ls.log.Debug("an automatic layout change failed and will be retried", "change", why, "err", err)
		}
		cancel()
	}
}

var errStarting error = &foci.Error{Kind: foci.Busy, Msg: "this node is starting", RetryAfter: 20 * time.Millisecond}
