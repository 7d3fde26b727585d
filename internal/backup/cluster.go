package backup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	requestTimeout = 30 * time.Second // timeout of one request
	firstTimeout   = 3 * time.Second  // timeout of the first read attempt; short, because another owner may be faster
	bulkHedge      = time.Second      // delay before a chunk is also requested from the next group
)

// retryBackoff sets the delays between the attempts of a request.
var retryBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: 2 * time.Second}

// cluster sends the requests of a backup or restore, with retries.
type cluster struct {
	// usedKeys holds the names of the master keys under which this run has encrypted files.
	usedKeys sync.Map

	client        *client.Client
	peer          *peer.Peer
	patience      time.Duration
	failures      failures
	losses        losses
	omissions     []archive.Omission // omissions lists the data that a new backup lacks.
	extendTimeout bool               // progress restarts the timeout of a record with a large payload
}

func newCluster(c *client.Client, o *Options) *cluster {
	return &cluster{client: c, peer: peer.Of(c), patience: o.Patience, extendTimeout: o.defaultPatience}
}

// retry calls f until it succeeds, fails permanently, or has failed for longer than c.patience. f
// receives the number of earlier attempts. describe names the object for error messages.
func (c *cluster) retry(ctx context.Context, describe func() string, f func(attempt int) error) error {
	began := time.Now()
	for attempt := 0; ; attempt++ {
		err := f(attempt)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return orCanceled(ctx, err)
		case !retryable(err):
			return &foci.Error{Kind: foci.KindOf(err), Where: describe(), Msg: "the request failed", Err: err}
		case time.Since(began) > c.patience:
			return &foci.Error{
				Kind: foci.KindOf(err), Where: describe(), Err: err, Msg: "the request kept failing for " + c.patience.String(),
				Fix: "run foci node ls to see which nodes are down, then run the command again: it resumes where it stopped",
			}
		}
		if epoch := peer.StaleEpoch(err); epoch > 0 {
			_ = c.peer.AwaitLayout(ctx, epoch, c.peer.Now()+retryBackoff.Max) // the next attempt reports any failure
			continue
		}
		wait.For(ctx, retryBackoff.Delay(attempt))
	}
}

// orCanceled returns a Canceled error if err is not nil and ctx is done, and err otherwise.
func orCanceled(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return foci.Errorf(foci.Canceled, "canceled: %w", context.Cause(ctx))
}

// retryable reports whether a later attempt may succeed. A backup also outwaits a repair, a full disk, an upgrade and
// a concurrent write.
func retryable(err error) bool {
	outwaited := []foci.Kind{foci.NoQuorum, foci.Corrupt, foci.ReadOnly, foci.Protocol, foci.Gone, foci.Outbid, foci.PreconditionFailed, foci.Canceled}
	mayEnd := foci.IsTemporary(err) || slices.Contains(outwaited, foci.KindOf(err))
	return mayEnd && !errors.Is(err, foci.Denied) && !errors.Is(err, errLost)
}

// run runs an operation until it completes or ctx is done.
func (c *cluster) run(ctx context.Context, m quorum.Machine, op peer.Op) {
	done := make(chan struct{})
	op.Done = func() { close(done) }
	giveUp := c.peer.Run(m, op)
	select {
	case <-done:
		return
	case <-ctx.Done():
	}
	giveUp()
	<-done
}

// ask sends a request to one backend and waits up to r.timeout for the response.
func ask[A any, PA interface {
	*A
	codec.Message
}](ctx context.Context, r *reader, q codec.Message) (PA, []byte, error) {
	m, body, err := r.peer.Call(ctx, q, foci.Recovery, r.peer.Now()+r.timeout)
	if err != nil {
		return nil, nil, err
	}
	a, ok := m.(PA)
	if !ok {
		return nil, nil, foci.Errorf(foci.Protocol, "the node sent a response of unexpected type %T", m)
	}
	return a, body, nil
}

// fetch reads records of an object or chunk from one of the given groups. If the list is nil, it
// reads from the nearest group that has the records. It fails with NotFound if no group has the
// first record.
func (c *cluster) fetch(ctx context.Context, bucket string, scope wire.Scope, f wire.Fetch, groups []foci.Group) (*wire.FetchReply, []byte, error) {
	cfg, err := c.peer.Config(bucket, f.ID, foci.One, c.peer.Now()+requestTimeout)
	if err != nil {
		return nil, nil, err
	}
	cfg.Hedge = max(cfg.Hedge, bulkHedge)
	op := peer.Op{ID: f.ID, Scope: scope, Bucket: bucket, Class: foci.Recovery, Deadline: cfg.Deadline, Among: groups}
	if groups != nil {
		cfg.Plan.Groups = groups
	}
	m := quorum.NewAny(cfg, f)
	c.run(ctx, m, op)
	reply, body, err := m.Result()
	if err != nil && foci.KindOf(err) == foci.Gone && cfg.Plan.Erasure != nil {
		err = errDropped
	}
	return reply, body, err
}

// errDropped reports that some replicas still list a record of an erasure-coded bucket, but the other replicas have
// reclaimed their shards.
var errDropped error = &foci.Error{Kind: foci.NotFound, Msg: "too few shards of the record are left"}
