package node

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/compaction"
)

var errRetentionFinished = errors.New("the change of the retention has already finished")

// setRetention serves a request to change the retention of a bucket.
func (ls *layoutService) setRetention(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	if !reflect.DeepEqual(*q, status.ChangeRequest{Retention: q.Retention, Why: q.Why}) {
		return nil, foci.Errorf(foci.Invalid, "a change of the retention cannot be combined with other changes")
	}
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	var plan status.RetentionPlan
	name := q.Retention.Bucket
	next, err := ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (next *layout.Layout, err error) {
		next, plan, err = ls.planRetention(ctx, l, q.Retention)
		if err == nil && commit && plan.Deletes() && !q.Retention.AcceptDeletion {
			err = &foci.Error{Kind: foci.PreconditionFailed, Where: "bucket " + name, Msg: "the new retention deletes history", Fix: "confirm with --yes, or with AcceptDeletion in Go"}
		}
		return next, err
	})
	if err != nil {
		return nil, err
	}
	if commit && next.Buckets[name].PastRetention.IsPending() {
		ls.peer.Load().AwaitConnected(ctx, next.Epoch)
		if err := ls.finishRetention(ctx, name, next.Epoch); err != nil {
			return nil, &foci.Error{
				Kind: foci.OutcomeUnknown, Where: "bucket " + name, Msg: "the retention was changed, but the former retention also applies until every node has the change", Err: err,
				Fix: "start the nodes that are down; the change then finishes by itself",
			}
		}
	}
	return &status.Change{Epoch: max(next.Epoch, ls.layout.Epoch()), Retention: &plan}, nil
}

// planRetention returns the layout that results from q.
func (ls *layoutService) planRetention(ctx context.Context, l *layout.Snapshot, q *status.RetentionRequest) (next *layout.Layout, p status.RetentionPlan, err error) {
	if err := l.CheckRetentionChange(q.Bucket); err != nil {
		return nil, p, err
	}
	var nodes retentionSurvey
	if own := l.Buckets[q.Bucket].Retention; own != nil {
		p.From = compaction.Retention(*own)
	} else {
		if nodes, err = ls.surveyRetention(ctx, l, q.Bucket, 0); err != nil {
			return nil, p, err
		}
		p.From, p.Inherited, p.Uneven = nodes.longest, true, nodes.uneven
	}
	if p.To = p.From; q.Versions != nil {
		p.To.Versions = *q.Versions
	}
	if q.Age != nil {
		p.To.Age = *q.Age
	}
	next, err = l.EditBuckets().SetRetention(q.Bucket, layout.Retention(p.To), nodes.applied)
	if err == nil {
		err = l.CheckRoom(next, q.Bucket)
	}
	if err == nil && !p.Inherited && !p.From.Keeps(p.To) { // A node that missed the change would keep dropping history.
		_, err = ls.surveyRetention(ctx, l, q.Bucket, 0)
	}
	return next, p, err
}

// finishRetention ends a bucket's former retention if all of the bucket's nodes have the new retention, which
// the layout of the given epoch contains.
func (ls *layoutService) finishRetention(ctx context.Context, name string, epoch foci.Epoch) error {
	p := ls.peer.Load()
	if err := p.AwaitLayout(ctx, epoch, p.Now()+changeTimeout); err != nil {
		return err
	}
	next, err := ls.changeLayout(ctx, true, "", func(l *layout.Snapshot) (*layout.Layout, error) {
		past := l.Buckets[name].PastRetention
		if !past.IsPending() {
			return nil, errRetentionFinished
		}
		nodes, err := ls.surveyRetention(ctx, l, name, past.Pending)
		if err != nil {
			return nil, err
		}
		return l.EditBuckets().FinishRetention(name, nodes.now, nodes.applied)
	})
	switch {
	case errors.Is(err, errRetentionFinished):
		return nil
	case err != nil:
		return err
	}
	return p.AwaitLayout(ctx, next.Epoch, p.Now()+changeTimeout)
}

// resumeRetentions finishes the changes of retention that a failure interrupted.
func (ls *layoutService) resumeRetentions(ctx context.Context, l *layout.Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for name, b := range l.Buckets {
		if !b.PastRetention.IsPending() {
			continue
		}
		if err := ls.finishRetention(ctx, name, l.Epoch); err != nil {
			ls.log.Debug("cannot finish a change of retention yet", "bucket", name, "err", err)
		}
	}
}

// retentionSurvey summarizes the retention settings of a bucket's nodes.
type retentionSurvey struct {
	now     int64                  // now is the latest time of any node.
	longest compaction.Retention   // longest has the highest limits of any backend.
	uneven  bool                   // uneven reports that the backends have different limits.
	applied []compaction.Retention // applied covers all history that the backends may have dropped.
}

// surveyRetention queries the nodes of a bucket. It fails unless they all have at least the given epoch.
func (ls *layoutService) surveyRetention(ctx context.Context, l *layout.Snapshot, bucket string, epoch foci.Epoch) (s retentionSurvey, err error) {
	groups := l.GroupsOf(bucket)
	if r := l.RegroupOf(bucket); r != nil {
		groups = r.Involved
	}
	nodes := askStorageNodes(ctx, ls, l, status.AskRetention, ls.describeRetention)
	for _, b := range l.Backends {
		if !slices.Contains(groups, b.Group) {
			continue
		}
		n := nodes[b.Node]
		own := n.Backends[b.ID]
		if len(own) == 0 || n.Epoch < epoch {
			return s, &foci.Error{
				Kind: foci.Unreachable, Where: "bucket " + bucket,
				Msg: "a longer or first retention needs all of the bucket's backends, but backend " + b.ID.Short() + " of node " + l.NodeName(b.Node) + " is down or has an outdated layout",
				Fix: "start the node, or replace the backend",
			}
		}
		s.uneven = s.uneven || len(s.applied) > 0 && own[0] != s.longest
		s.longest = compaction.Retention{Versions: max(s.longest.Versions, own[0].Versions), Age: max(s.longest.Age, own[0].Age)}
		s.now, s.applied = max(s.now, n.Now), append(s.applied, own...)
	}
	return s, nil
}

// describeRetention responds to [status.AskRetention].
func (ls *layoutService) describeRetention() status.NodeRetention {
	n := status.NodeRetention{Epoch: ls.layout.Epoch(), Backends: make(map[foci.BackendID][]compaction.Retention)}
	n.Now = ls.cfg.Now()
	for id, b := range ls.backends.list() {
		n.Backends[id] = b.Garbage().DefaultRetentions()
	}
	return n
}
