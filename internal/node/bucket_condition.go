package node

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// bucketCondition enforces [status.ChangeRequest.IfBucket] in the layout changes of one request. The request's context
// carries it to [layoutService.changeLayout]. A nil bucketCondition always holds.
type bucketCondition struct {
	status.BucketCondition
	isMet bool // isMet reports that the first change has committed. The later changes only complete that change.
}

type bucketConditionKey struct{}

func bucketConditionOf(ctx context.Context) *bucketCondition {
	c, _ := ctx.Value(bucketConditionKey{}).(*bucketCondition)
	return c
}

func (c *bucketCondition) check(l *layout.Layout) error {
	if c == nil || c.isMet || l.SettingsSum(c.Name) == c.Sum {
		return nil
	}
	return foci.Errorf(foci.Conflict, "the settings of bucket %s have changed", foci.Clip(c.Name))
}

func (c *bucketCondition) committed(next *layout.Layout) {
	if c != nil {
		c.Sum, c.isMet = next.SettingsSum(c.Name), true
	}
}

// applyConditionally is like [layoutService.applyRequest], and also honors q.IfBucket.
func (ls *layoutService) applyConditionally(q status.ChangeRequest, commit bool) (*status.Change, error) {
	if q.IfBucket == nil {
		return ls.applyRequest(ls.running, &q, commit)
	}
	c := &bucketCondition{BucketCondition: *q.IfBucket}
	q.IfBucket = nil
	done, err := ls.applyRequest(context.WithValue(ls.running, bucketConditionKey{}, c), &q, commit)
	if err == nil {
		done.Bucket = &c.BucketCondition
	}
	return done, err
}
