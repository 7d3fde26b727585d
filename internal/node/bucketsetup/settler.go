package bucketsetup

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	retryInterval  = 200 * time.Millisecond // retry interval for groups that did not respond
	takeoverDelay  = 2 * time.Second        // delay before the next keeper also checks
	requestTimeout = 2 * time.Second        // timeout for a backend's response
	maxConcurrent  = 16                     // concurrent requests per group
)

// Host is the node that a [Settler] runs on. Its methods may be called concurrently.
type Host interface {
	// ID returns the node's id.
	ID() foci.NodeID
	// Layout returns the node's current layout, or nil if it has none yet.
	Layout() *layout.Snapshot
	// Call sends q to the backend that q names as its target, and waits up to timeout for the
	// response. The request uses the recovery traffic class. The error is the backend's or the
	// transport's.
	Call(ctx context.Context, q codec.Message, timeout time.Duration) (codec.Message, error)
	// Exists reads from a quorum whether an object exists.
	Exists(ctx context.Context, n foci.Name, timeout time.Duration) (bool, error)
	// Change applies the callback to the current layout and commits the result. If the why argument is
	// not empty, it is recorded in the layout's history. The error comes from the callback or from the
	// commit.
	Change(ctx context.Context, why string, change func(*layout.Snapshot) (*layout.Layout, error)) error
}

// Config configures a [Settler].
type Config struct {
	Host Host
	Log  *slog.Logger
}

// Settler finishes or undoes pending bucket creations, and drops removed buckets.
type Settler struct {
	cfg         Config
	wake        chan struct{}
	wakeSweeps  chan struct{}            // wakeSweeps is like wake, for watchSweeps.
	wakeDefault chan struct{}            // wakeDefault is like wake, for watchDefault.
	waited      map[foci.Epoch]time.Time // when each creation was first seen, by epoch; used only by Run
}

// New returns a Settler that does nothing until Run is called.
func New(cfg Config) *Settler {
	return &Settler{
		cfg: cfg, wake: make(chan struct{}, 1), wakeSweeps: make(chan struct{}, 1), wakeDefault: make(chan struct{}, 1),
		waited: map[foci.Epoch]time.Time{},
	}
}

// Wake signals that the layout has changed. It never blocks.
func (s *Settler) Wake() {
	for _, wake := range []chan struct{}{s.wake, s.wakeSweeps, s.wakeDefault} {
		wait.Signal(wake)
	}
}

// Run decides pending bucket creations, records finished sweeps and renews the default redundancy, until ctx ends.
func (s *Settler) Run(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { s.watchSweeps(ctx) })
	watching.Go(func() { s.watchDefault(ctx) })
	look := time.NewTicker(retryInterval)
	defer look.Stop()
	for {
		var open []string
		if l := s.cfg.Host.Layout(); l != nil {
			open = l.CreatingBuckets()
		}
		if len(open) == 0 {
			clear(s.waited)
			select {
			case <-ctx.Done():
				return
			case <-s.wake:
			}
			continue
		}
		for _, name := range open {
			if s.isTurn(name) {
				s.settle(ctx, name)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-look.C:
		}
	}
}

// isTurn reports whether this node should check a bucket. The first keeper checks immediately, and
// each further keeper waits takeoverDelay longer. If two keepers check, the layout accepts only one
// decision.
func (s *Settler) isTurn(name string) bool {
	l := s.cfg.Host.Layout()
	c := l.Buckets[name].Creating
	place := slices.Index(l.KeeperIDs(), s.cfg.Host.ID())
	if c == nil || place < 0 {
		return false
	}
	if _, known := s.waited[c.Epoch]; !known {
		s.waited[c.Epoch] = time.Now()
	}
	return time.Since(s.waited[c.Epoch]) >= time.Duration(place)*takeoverDelay
}

// settle lists a bucket in its former groups. If enough backends respond, it finishes or undoes the
// creation.
func (s *Settler) settle(ctx context.Context, name string) {
	l := s.cfg.Host.Layout()
	c := l.Buckets[name].Creating
	if c == nil {
		return
	}
	found, known := s.findKeys(ctx, l, name)
	if !found && (!known || !s.haveSwept(ctx, l, Sweepers(l.Layout, name))) {
		return
	}
	why := ""
	if found {
		why = "bucket " + name + " is not created: it has keys or their tombstones"
	}
	err := s.cfg.Host.Change(ctx, why, func(now *layout.Snapshot) (*layout.Layout, error) {
		if b := now.Buckets[name]; b.Creating == nil || b.Creating.Epoch != c.Epoch {
			return nil, errSettled
		}
		return now.EditBuckets().DecideBucket(name, !found)
	})
	switch {
	case err == nil && found:
		s.cfg.Log.Info("a bucket was not created, because its name already has objects or tombstones", "bucket", name)
	case err == nil:
		s.cfg.Log.Info("a bucket was created", "bucket", name, "groups", c.Groups)
	default:
		s.cfg.Log.Debug("a bucket is still being created", "bucket", name, "err", err)
	}
}

var errSettled = foci.Errorf(foci.Conflict, "another keeper has already decided on the bucket")

// findKeys lists a bucket in its groups. The found result reports whether any backend has a key. The known
// result reports whether enough owners of every token range responded to rule out objects elsewhere. Until it
// finds a key, findKeys waits for all backends, because any backend may hold an unacknowledged write.
func (s *Settler) findKeys(ctx context.Context, l *layout.Snapshot, name string) (found, known bool) {
	type response struct {
		backend foci.BackendID
		page    *wire.ListReply
		err     error
	}
	responses, asked := make(chan response, len(l.Backends)), 0
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, b := range l.Backends {
		if !slices.Contains(l.GroupsOf(name), b.Group) {
			continue
		}
		asked++
		go func() {
			q := &wire.List{Target: wire.Target{Epoch: l.Epoch, Group: b.Group, Backend: b.ID}, Bucket: name, Limit: 1}
			m, err := s.cfg.Host.Call(ctx, q, requestTimeout)
			page, _ := m.(*wire.ListReply)
			responses <- response{b.ID, page, err}
		}()
	}
	empty := map[foci.BackendID]ring.Coverage{}
	for range asked {
		switch r := <-responses; {
		case r.err != nil || r.page == nil:
			s.cfg.Log.Debug("a backend did not report whether it has objects of a bucket", "bucket", name, "err", r.err)
		case len(r.page.Keys) > 0:
			return true, true
		default:
			empty[r.backend] = ring.Complete
		}
	}
	sources := l.SourcesOf(name)
	enough := l.Quorum(sources, rangetransfer.Needed(len(sources)))
	return false, enough.Reached(func(b foci.BackendID) ring.Coverage { return empty[b] })
}
