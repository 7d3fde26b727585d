package renewal

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	checkInterval  = time.Minute // mean time between checks of the certificate
	minPause       = 5 * time.Second
	maxPause       = 10 * time.Minute
	checksPerLife  = 20              // checksPerLife shortens checkInterval and maxPause for a short-lived certificate.
	requestTimeout = 5 * time.Second // timeout for one node's response
	maxSigners     = 8               // maximum number of nodes tried per renewal
	// settleTimeout is how long Settle waits for a renewal. The wait lets
	// even a command that finishes in milliseconds renew its certificate.
	settleTimeout = 3 * time.Second
	// minBusyPause is the shortest wait after a node's rate limit has refused a renewal.
	minBusyPause = 10 * time.Millisecond
)

// Renewal renews the certificate of this process. Without certificates it does
// nothing.
type Renewal struct {
	certs    *auth.Certificates // nil if there is nothing to renew
	log      *slog.Logger
	kick     chan struct{} // capacity 1; tells Run to check the certificate now
	renewing chan struct{} // capacity 1; acts as a lock while a renewal runs

	takeover atomic.Pointer[TakeoverCheck] // takeover is the argument of [Renewal.TakeOverIf], or nil.
}

// TakeoverCheck returns nil if the cluster has taken the place of the cluster from whose backup it was restored.
type TakeoverCheck func(context.Context) error

// TakeOverIf lets this process renew the credentials of a former cluster key whenever the check succeeds. Until this
// call the process renews none of them, because the former cluster may still run and would refuse the result.
func (r *Renewal) TakeOverIf(check TakeoverCheck) { r.takeover.Store(&check) }

// New returns a Renewal for the certificates of a process. certs may be nil.
func New(certs *auth.Certificates, log *slog.Logger) *Renewal {
	return &Renewal{certs: certs, log: log, kick: make(chan struct{}, 1), renewing: make(chan struct{}, 1)}
}

// Authorities returns the digest of the certificate authorities that this process trusts, or nil if
// the process has no certificates.
func (r *Renewal) Authorities() []byte {
	if r.certs == nil {
		return nil
	}
	return r.certs.Digest()
}

// Observe records the authorities that a node trusts. If they differ from this process's authorities,
// the certificate is renewed soon.
func (r *Renewal) Observe(authorities []byte) {
	if r.certs == nil {
		return
	}
	if r.certs.ObserveDigest(authorities); r.certs.Due() {
		r.Check()
	}
}

// Check makes Run check the certificate now, for example when a link has come up.
func (r *Renewal) Check() {
	select {
	case r.kick <- struct{}{}:
	default:
	}
}

// Settle finishes a renewal that has begun, and renews the certificate if it is still due. Call it before
// the process closes its links. It waits for the nodes for at most settleTimeout.
func (r *Renewal) Settle(links func() []*mesh.Link) {
	if r.certs == nil {
		return
	}
	if r.certs.Due() {
		// A credential that cannot be stored stays due for renewal, so every command would wait for
		// the nodes' rate limit.
		if err := r.certs.CheckStorable(); err != nil {
			r.log.Warn("the credential is due for renewal, but its file cannot be replaced; make its folder writable, or issue a new credential", "err", err)
			return
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	for {
		limited, ok := errors.AsType[*foci.Error](r.renewIfDue(ctx, links))
		if !ok || limited.Kind != foci.Busy {
			return // After any other failure, the next start tries again.
		}
		if !wait.For(ctx, max(limited.RetryAfter, minBusyPause)) {
			return
		}
	}
}

// renewIfDue waits for a concurrent renewal, and then renews the certificate if it is due.
func (r *Renewal) renewIfDue(ctx context.Context, links func() []*mesh.Link) error {
	select {
	case r.renewing <- struct{}{}:
		defer func() { <-r.renewing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !r.certs.Due() {
		return nil
	}
	return r.renew(ctx, links())
}

// Run renews the certificate whenever it is due, until ctx ends. It requests the renewal from nodes whose links are up.
func (r *Renewal) Run(ctx context.Context, links func() []*mesh.Link) {
	if r.certs == nil {
		return
	}
	if r.certs.Issues() { // This process needs no link to renew its certificate.
		r.Check()
	}
	var pause time.Duration
	var last time.Time // time of the last renewal attempt
	for {
		limit := r.certs.Lifetime() / checksPerLife
		interval := min(checkInterval, limit)
		wait := interval/2 + rand.N(interval)
		if pause > 0 && r.certs.Due() { // the last attempt failed, or the signer did not have the new authority of a key rotation yet
			wait = max(0, pause-time.Since(last)) // an intervening check does not postpone the retry
		}
		select {
		case <-ctx.Done():
			return
		case <-r.kick:
		case <-time.After(wait):
		}
		if !r.certs.Due() || time.Since(last) < pause {
			continue
		}
		last = time.Now()
		switch err := r.renewIfDue(ctx, links); {
		case err == nil:
			pause = minPause
		case ctx.Err() == nil:
			pause = backoff.Policy{First: minPause, Max: min(maxPause, max(minPause, limit))}.Next(pause)
			r.log.Warn("the certificate of this process cannot be renewed yet", "err", err)
		}
	}
}

// renew asks nodes in turn to sign. A process that holds the authority's key
// signs its own certificate.
func (r *Renewal) renew(ctx context.Context, links []*mesh.Link) error {
	q, err := r.certs.NewRenewal()
	if err != nil {
		return err
	}
	if r.certs.Issues() {
		return r.certs.RenewOwn(q)
	}
	err = foci.Errorf(foci.Unreachable, "no node that could renew the certificate is reachable")
	rand.Shuffle(len(links), func(i, j int) { links[i], links[j] = links[j], links[i] })
	asked := 0
	for _, l := range links {
		if !l.Up() || asked == maxSigners {
			continue
		}
		asked++
		if err = r.request(ctx, l, q); err == nil {
			return nil
		}
	}
	return err
}

// request asks one node to sign a renewal.
func (r *Renewal) request(ctx context.Context, l *mesh.Link, q *auth.Renewal) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	reply, err := l.Call(ctx, foci.State, wire.MethodRenew, q.Request.Append(nil), nil)
	if err != nil {
		return err
	}
	var a wire.Renewed
	if err := codec.Unmarshal(reply.Header, &a); err != nil {
		return err
	}
	return r.certs.Adopt(q, &a)
}

// Serve signs a new certificate for the authenticated identity of the
// requester.
func (r *Renewal) Serve(in *mesh.Incoming, q *wire.Renew) {
	if r.certs == nil {
		in.Fail(foci.Errorf(foci.Denied, "this process uses no certificates"))
		return
	}
	if !r.certs.IsFormer(in.Certificate()) {
		r.sign(in, q)
		return
	}
	check := r.takeover.Load()
	if check == nil {
		in.Fail(foci.Errorf(foci.NotReady, "this process does not renew the credentials of a former cluster key"))
		return
	}
	go func() { // The check reads from the cluster, and a handler must not block.
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		if err := (*check)(ctx); err != nil {
			in.Fail(err)
			return
		}
		r.sign(in, q)
	}()
}

func (r *Renewal) sign(in *mesh.Incoming, q *wire.Renew) {
	a, err := r.certs.Renew(in.Certificate(), q)
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(a.Append(nil), nil)
}
