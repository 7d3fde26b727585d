package accesslog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
)

// readsAtOnce is how many buckets are examined concurrently.
const readsAtOnce = 32

// Problem describes a log that has ended or has lost lines.
type Problem struct {
	Bucket string
	Status // Status is zero if the setting is malformed.
	// Ended says why no line can be delivered at present, or is empty. If Ended is set, Cause is Denied, NoTarget or
	// Quota, or else Unknown for a malformed setting.
	Ended string
	Cause Cause
	// Gap is set if Ended is empty.
	Gap Gap
}

// Check returns the problems of the logs, ordered by bucket. Each log costs about ten small reads, so the limit
// argument caps how many logs Check examines. Logs that have lost lines are examined even beyond that limit. The result
// "more" is true if there are further logs. After an error, Check still returns the problems that it has found.
func Check(ctx context.Context, s *client.Session, limit int, now time.Time) (problems []Problem, more bool, err error) {
	c := cluster{session: s}
	buckets, err := c.logged(ctx, limit+1)
	if err != nil || len(buckets) == 0 {
		return nil, false, err
	}
	more = len(buckets) > limit
	gaps, _, gapsErr := c.gaps().Get(ctx, "")
	buckets = slices.AppendSeq(buckets[:min(len(buckets), limit)], maps.Keys(gaps))
	slices.Sort(buckets)
	usages := wait.OnceValues(func() (map[string]client.Usage, error) { return s.Usages(ctx) })
	problems, err = gather(slices.Compact(buckets), func(bucket string) (*Problem, error) {
		r, err := c.read(ctx, bucket)
		if foci.KindOf(err) == foci.Corrupt {
			return &Problem{Bucket: bucket, Ended: "the stored setting is damaged", Cause: Unknown}, nil
		}
		if r == nil {
			return nil, err
		}
		err = c.verify(ctx, bucket, r)
		if err == nil {
			err = requireRoom(s.Client().Bucket(r.TargetBucket), usages)
		}
		p := &Problem{Bucket: bucket, Status: Status{r.Setting, r.Owner.Name}}
		if refused, ok := errors.AsType[*refusal](err); ok {
			p.Ended, p.Cause = refused.reason(), refused.cause
			return p, nil
		}
		p.Gap = gaps[bucket]
		if p.Gap.Setting != r.version || now.Sub(p.Gap.Time) >= gapReported {
			return nil, err
		}
		return p, err
	})
	return problems, more, errors.Join(gapsErr, err)
}

// minLine is a lower bound on the size of a line, in bytes.
const minLine = 100

// requireRoom fails with a *refusal if the quota of a target has no room for a single line.
func requireRoom(target client.Bucket, usages func() (map[string]client.Usage, error)) error {
	q := target.Quota
	if q == nil {
		return nil
	}
	all, err := usages()
	used := all[target.Name]
	isFull := q.Objects > 0 && used.TotalObjects() >= q.Objects || q.Bytes > 0 && used.TotalBytes()+minLine > q.Bytes
	if isFull && !used.Estimated {
		return &refusal{Quota, foci.Errorf(foci.TooLarge, "the target bucket %s has reached its quota", target.Name)}
	}
	return err
}

// Log is the access log of a bucket.
type Log struct {
	Bucket string
	Setting
	Owner job.Owner
}

// Find returns the logs whose owner matches, ordered by bucket. After an error, it still returns the logs that it has found.
func Find(ctx context.Context, s *client.Session, matches func(job.Owner) bool) ([]Log, error) {
	c := cluster{session: s}
	buckets, err := c.logged(ctx, 0)
	if err != nil {
		return nil, err
	}
	return gather(buckets, func(bucket string) (*Log, error) {
		r, err := c.read(ctx, bucket)
		if foci.KindOf(err) == foci.Corrupt { // A damaged setting has no owner, and delivers nothing.
			return nil, nil
		}
		if r == nil || !matches(r.Owner) {
			return nil, err
		}
		return &Log{bucket, r.Setting, r.Owner}, nil
	})
}

// logged returns the buckets that have a logging setting. The limit argument caps their number, unless it is zero.
func (c cluster) logged(ctx context.Context, limit int) (buckets []string, err error) {
	if !c.enabled() {
		return nil, nil
	}
	for item, err := range c.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Logging, Limit: limit}) {
		if err != nil {
			return nil, err
		}
		buckets = append(buckets, strings.TrimPrefix(item.Key, reserved.Logging))
	}
	return buckets, nil
}

// gather calls the examine function concurrently for all buckets. It returns the results that are not nil, in order,
// and the first error.
func gather[T any](buckets []string, examine func(bucket string) (*T, error)) (found []T, err error) {
	results := make([]*T, len(buckets))
	var eg errgroup.Group
	eg.SetLimit(readsAtOnce)
	for i, bucket := range buckets {
		eg.Go(func() (err error) {
			results[i], err = examine(bucket)
			return err
		})
	}
	err = eg.Wait()
	for _, r := range results {
		if r != nil {
			found = append(found, *r)
		}
	}
	return found, err
}
