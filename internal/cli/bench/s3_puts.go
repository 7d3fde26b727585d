package bench

import (
	"bytes"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
)

// S3PutsReport holds the results of [S3Puts].
type S3PutsReport struct {
	Size        int64 `json:"size"`
	Concurrency int   `json:"concurrency"`
	Result
	// SlowDowns is the number of 503 SlowDown responses. Each was followed by another attempt.
	SlowDowns int64 `json:"slow_downs"`
}

// maxPutAttempts is the number of attempts after which SlowDown counts as a failed put.
const maxPutAttempts = 10

// S3Puts measures S3 puts of one size. Like the AWS SDKs, it waits for 100 Continue before it sends
// a large body, and it retries after SlowDown. It removes the objects, unless ctx ends.
func S3Puts(ctx context.Context, s *client.Session, size int64, o *S3Options) (*S3PutsReport, error) {
	d := o.dial()
	defer d.web.CloseIdleConnections()
	if size > 1<<20 {
		d.header = http.Header{"Expect": {"100-continue"}}
	}
	c := &s3Caller{newTarget(s, size), d}
	// S3 puts need an existing bucket, so keep one object in the bucket during the run.
	marker := newTarget(s, 0)
	if err := marker.put(ctx, 0); err != nil {
		return nil, err
	}
	var slowDowns atomic.Int64
	put := func(ctx context.Context, i int64) error {
		for attempt := 1; ; attempt++ {
			err := c.put(ctx, i)
			if refused, ok := errors.AsType[*statusError](err); !ok || !bytes.Contains(refused.body, []byte("<Code>SlowDown</Code>")) || attempt == maxPutAttempts {
				return err
			}
			slowDowns.Add(1)
			if !wait.For(ctx, time.Second+rand.N(time.Second)) {
				return err
			}
		}
	}
	load := Load{Ops: []Op{{Name: "put", Size: size, Do: put}}, Count: o.Count, Concurrency: o.Callers, Time: o.Time}
	if load.Count == 0 {
		load.Count = math.MaxInt32
	}
	if o.Progress != nil {
		o.Progress("uploading objects")
	}
	r := &S3PutsReport{Size: size, Concurrency: o.Callers, Result: load.Run(ctx)[0]}
	r.SlowDowns = slowDowns.Load()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return r, errors.Join(c.remove(ctx, r.Count+r.Errors), marker.remove(ctx, 1))
}
