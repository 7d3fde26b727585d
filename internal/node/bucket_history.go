package node

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/compaction"
)

var errHistoryLimitFinished = errors.New("the change of the history limit has already finished")

// setHistoryLimit serves a request to change the history limit of a bucket.
func (ls *layoutService) setHistoryLimit(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	var plan status.HistoryLimitPlan
	name := q.HistoryLimit.Bucket
	next, err := ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (next *layout.Layout, err error) {
		next, plan, err = ls.planHistoryLimit(ctx, l, q.HistoryLimit)
		if err == nil && commit && plan.Deletes() && !q.HistoryLimit.AcceptDeletion {
			err = &foci.Error{Kind: foci.PreconditionFailed, Where: "bucket " + name, Msg: "the new history limit deletes history", Fix: "confirm with --yes, or with AcceptDeletion in Go"}
		}
		return next, err
	})
	if err != nil {
		return nil, err
	}
	if commit && next.Buckets[name].PastHistoryLimit.IsPending() {
		ls.peer.Load().AwaitConnected(ctx, next.Epoch)
		if err := ls.finishHistoryLimit(ctx, name, next.Epoch); err != nil {
			return nil, &foci.Error{
				Kind: foci.OutcomeUnknown, Where: "bucket " + name, Msg: "the history limit was changed, but the former limit also applies until every node has the change", Err: err,
				Fix: "start the nodes that are down; the change then finishes by itself",
			}
		}
	}
	return &status.Change{Epoch: max(next.Epoch, ls.layout.Epoch()), HistoryLimit: &plan}, nil
}

// planHistoryLimit returns the layout that results from q.
func (ls *layoutService) planHistoryLimit(ctx context.Context, l *layout.Snapshot, q *status.HistoryLimitRequest) (next *layout.Layout, p status.HistoryLimitPlan, err error) {
	if err := l.CheckHistoryLimitChange(q.Bucket); err != nil {
		return nil, p, err
	}
	var nodes historyLimitSummary
	if own := l.Buckets[q.Bucket].HistoryLimit; own != nil {
		p.From = compaction.HistoryLimit(*own)
	} else {
		if nodes, err = ls.queryHistoryLimits(ctx, l, q.Bucket, 0); err != nil {
			return nil, p, err
		}
		p.From, p.Inherited, p.Uneven = nodes.longest, true, nodes.uneven
	}
	p.To = p.From
	if q.Versions != nil {
		p.To.Versions = *q.Versions
	}
	if q.Age != nil {
		p.To.Age = *q.Age
	}
	next, err = l.EditBuckets().SetHistoryLimit(q.Bucket, layout.HistoryLimit(p.To), nodes.applied)
	if err == nil {
		err = l.CheckRoom(next, q.Bucket)
	}
	if err == nil && !p.Inherited && !p.From.Keeps(p.To) { // A node that missed the change would keep dropping history.
		_, err = ls.queryHistoryLimits(ctx, l, q.Bucket, 0)
	}
	return next, p, err
}

// finishHistoryLimit ends a bucket's former history limit if all of the bucket's nodes have the new limit. The epoch
// argument identifies the layout that contains the new limit.
func (ls *layoutService) finishHistoryLimit(ctx context.Context, name string, epoch foci.Epoch) error {
	p := ls.peer.Load()
	if err := p.AwaitLayout(ctx, epoch, p.Now()+changeTimeout); err != nil {
		return err
	}
	next, err := ls.changeLayout(ctx, true, "", func(l *layout.Snapshot) (*layout.Layout, error) {
		past := l.Buckets[name].PastHistoryLimit
		if !past.IsPending() {
			return nil, errHistoryLimitFinished
		}
		nodes, err := ls.queryHistoryLimits(ctx, l, name, past.Pending)
		if err != nil {
			return nil, err
		}
		return l.EditBuckets().FinishHistoryLimit(name, nodes.now, nodes.applied)
	})
	switch {
	case errors.Is(err, errHistoryLimitFinished):
		return nil
	case err != nil:
		return err
	}
	return p.AwaitLayout(ctx, next.Epoch, p.Now()+changeTimeout)
}

// resumeHistoryLimits finishes the changes of history limits that a failure interrupted.
func (ls *layoutService) resumeHistoryLimits(ctx context.Context, l *layout.Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for name, b := range l.Buckets {
		if !b.PastHistoryLimit.IsPending() {
			continue
		}
		if err := ls.finishHistoryLimit(ctx, name, l.Epoch); err != nil {
			ls.log.Debug("cannot finish a change of a history limit yet", "bucket", name, "err", err)
		}
	}
}

// historyLimitSummary summarizes the history limits of a bucket's nodes.
type historyLimitSummary struct {
	now     int64                     // now is the latest time that any node has reported.
	longest compaction.HistoryLimit   // longest has the highest limits of any backend.
	uneven  bool                      // uneven reports that the backends have different limits.
	applied []compaction.HistoryLimit // applied covers all history that the backends may have dropped.
}

// queryHistoryLimits queries the nodes of a bucket. It fails unless they all have at least the given epoch.
func (ls *layoutService) queryHistoryLimits(ctx context.Context, l *layout.Snapshot, bucket string, epoch foci.Epoch) (s historyLimitSummary, err error) {
	groups := l.GroupsOf(bucket)
	if r := l.RegroupOf(bucket); r != nil {
		groups = r.Involved
	}
	nodes := askStorageNodes(ctx, ls, l, status.AskHistoryLimits, ls.describeHistoryLimit)
	for _, b := range l.Backends {
		if !slices.Contains(groups, b.Group) {
			continue
		}
		n := nodes[b.Node]
		own := n.Backends[b.ID]
		if len(own) == 0 || n.Epoch < epoch {
			return s, &foci.Error{
				Kind: foci.Unreachable, Where: "bucket " + bucket,
				Msg: "setting the first history limit, or raising the limit, needs all of the bucket's backends, but backend " + b.ID.Short() + " of node " + l.NodeName(b.Node) + " is down or has an outdated layout",
				Fix: "start the node, or replace the backend",
			}
		}
		s.uneven = s.uneven || len(s.applied) > 0 && own[0] != s.longest
		s.longest = compaction.HistoryLimit{Versions: max(s.longest.Versions, own[0].Versions), Age: max(s.longest.Age, own[0].Age)}
		s.now, s.applied = max(s.now, n.Now), append(s.applied, own...)
	}
	return s, nil
}

// describeHistoryLimit responds to [status.AskHistoryLimits].
func (ls *layoutService) describeHistoryLimit() status.NodeHistoryLimits {
	n := status.NodeHistoryLimits{Epoch: ls.layout.Epoch(), Backends: make(map[foci.BackendID][]compaction.HistoryLimit)}
	n.Now = ls.cfg.Now()
	for id, b := range ls.backends.list() {
		n.Backends[id] = b.Garbage().DefaultHistoryLimits()
	}
	return n
}
