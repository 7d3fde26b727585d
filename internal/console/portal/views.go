package portal

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	maxViews          = 128
	maxViewsPerPerson = 8
	// maxRequests and maxRequestsPerView limit the running requests other than live updates. That also bounds the memory of transfers.
	maxRequests        = 128
	maxRequestsPerView = 12
	maxHeldPerView     = 64 << 20 // maxHeldPerView limits the uploaded bytes that a view's client holds.
	maxSeeds           = 16

	viewIdleTime  = 5 * time.Minute
	checkInterval = time.Second
)

var (
	errTooManyViews    = foci.Errorf(foci.Busy, "too many sessions are active on this node; close the console in other browsers, or try again later")
	errTooManyRequests = foci.Errorf(foci.Busy, "too many requests are running; wait for your transfers to finish, and try again")
	errViewClosed      = foci.Errorf(foci.Busy, "the session has changed, or the node is stopping; try again")
)

// view is the console of one session, with its two connections to the cluster.
type view struct {
	session *session
	client  *account.Client               // client has the rights for which the view was built.
	checked atomic.Pointer[checkedClient] // checked is the result of the latest repeated check, or nil.

	dropped  context.Context // dropped ends when the view leaves the pool.
	drop     context.CancelFunc
	canceled context.Context // canceled ends when the view's remaining requests must stop.
	cancel   context.CancelFunc

	ready   chan struct{} // ready is closed after console or err has been set.
	console *console.View
	own     *client.Session // own has the rights that [ownRights] returns.
	data    *client.Session // data can read and write all ordinary buckets. Only [visit.Authorize] hands it out.
	err     error

	// The pool's mutex guards these fields.
	users    int // users counts the running requests.
	requests int // requests counts the running requests other than live updates.
	used     time.Time
}

// checkedClient holds the person's rights and policies at the time of a check.
type checkedClient struct {
	client *account.Client
	began  time.Time
}

// ownRights returns the rights of a view's own client, which pages can use without an authorization check. A policy can
// deny any access to objects, so no right on a bucket is unconditional. An administrator keeps all rights, because an
// administrator could remove that policy.
func ownRights(c *account.Client) rights.Rights {
	if c.Rights.Allows(rights.Admin, "") {
		return c.Rights
	}
	return rights.Rights{}
}

// views is the pool of views. The zero value is ready to use.
type views struct {
	running sync.WaitGroup

	mu        sync.Mutex
	bySession map[string]*view // guarded by mu
	requests  int              // requests is the sum of view.requests over all views; guarded by mu.
	closed    bool             // guarded by mu
}

// useView serves the request with the view of its session. If useView fails, it has not responded.
func (v *visit) useView(w http.ResponseWriter) error {
	weight := 1
	if v.r.URL.Path == console.LivePath {
		weight = 0 // A view limits its live updates itself.
	}
	view, err := v.acquire(weight)
	if err != nil {
		return err
	}
	defer v.views.release(view, weight)
	if <-view.ready; view.err != nil {
		return view.err
	}
	ctx, cancel := context.WithCancel(peer.WithWriter(v.r.Context(), v.client.Writer(foci.ViaConsole)))
	defer cancel()
	defer context.AfterFunc(view.canceled, cancel)()
	v.view, v.entered = view, time.Now()
	view.console.Serve(w, v.r.WithContext(ctx), v)
	return nil
}

// acquire returns a view that has the present rights of the visit's client, and counts a request with the given weight.
func (v *visit) acquire(weight int) (*view, error) {
	p := &v.views
	p.mu.Lock()
	defer p.mu.Unlock()
	found := p.bySession[v.session.ID]
	switch {
	case p.closed:
		return nil, errViewClosed
	case p.requests+weight > maxRequests, found != nil && found.requests+weight > maxRequestsPerView:
		return nil, errTooManyRequests
	case found != nil && !found.fits(v.client):
		p.remove(found)
		found = nil
	}
	if found == nil {
		if !p.makeRoom(v.client) {
			return nil, errTooManyViews
		}
		found = &view{session: v.session, client: v.client, ready: make(chan struct{})}
		found.dropped, found.drop = context.WithCancel(v.running)
		found.canceled, found.cancel = context.WithCancel(context.Background())
		if p.bySession == nil {
			p.bySession = map[string]*view{}
		}
		p.bySession[v.session.ID] = found
		server := v.Server // The goroutine must not keep the request alive.
		p.running.Go(func() { server.runView(found) })
	}
	found.users, found.requests, p.requests = found.users+1, found.requests+weight, p.requests+weight
	return found, nil
}

func (v *view) fits(c *account.Client) bool { return v.client.Rights.String() == c.Rights.String() }

func (p *views) release(v *view, weight int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v.users, v.requests, p.requests, v.used = v.users-1, v.requests-weight, p.requests-weight, time.Now()
}

// makeRoom reports whether a client can get another view. If a limit is reached, makeRoom removes the view that has been
// idle for the longest time. The session of that view stays valid. The caller holds p.mu.
func (p *views) makeRoom(c *account.Client) bool {
	var oldest, oldestOwn *view
	own := 0
	older := func(v, than *view) bool { return v.users == 0 && (than == nil || v.used.Before(than.used)) }
	for _, v := range p.bySession {
		if older(v, oldest) {
			oldest = v
		}
		if v.client.Principal() != c.Principal() {
			continue
		}
		if own++; older(v, oldestOwn) {
			oldestOwn = v
		}
	}
	switch {
	case own >= maxViewsPerPerson:
		oldest = oldestOwn
	case len(p.bySession) < maxViews:
		return true
	}
	if oldest != nil {
		p.remove(oldest)
	}
	return oldest != nil
}

// remove takes a view out of the pool, which makes its goroutine close it. The caller holds p.mu.
func (p *views) remove(v *view) {
	if p.bySession[v.session.ID] == v {
		delete(p.bySession, v.session.ID)
	}
	v.drop()
}

// drop removes the view of a session, if there is one.
func (p *views) drop(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if v := p.bySession[id]; v != nil {
		p.remove(v)
	}
}

// removeIf removes a view if the condition, which runs under p.mu, holds. It reports whether the view has running requests.
func (p *views) removeIf(v *view, condition func() bool) (busy bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if condition() {
		p.remove(v)
	}
	return v.users > 0
}

func always() bool { return true }

// wait refuses new views, and waits for the goroutines of all views. The portal's context must have ended.
func (p *views) wait() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.running.Wait()
}

// runView connects a view, and closes the view when it is no longer needed or allowed.
func (s *Server) runView(v *view) {
	defer v.cancel()
	own, err := s.connect(v.dropped, v.client.Identity.Owner(), ownRights(v.client))
	var data *peer.Peer
	if err == nil {
		defer own.Close()
		data, err = s.connect(v.dropped, v.client.Identity.Owner(), rights.Data())
	}
	if err == nil {
		defer data.Close()
		v.own, v.data = client.Hosted(own).Session(client.SessionOptions{}), client.Hosted(data).Session(client.SessionOptions{})
		v.console, err = console.NewView(v.own.Client(), console.Person{
			Name: displayName(v.client.Identity), Rights: v.client.Rights, CSRF: v.session.CSRF, Prefix: v.session.Prefix,
		})
	}
	if v.err = err; err != nil {
		s.views.removeIf(v, always)
		close(v.ready)
		return
	}
	close(v.ready)
	s.watch(v)
	v.console.Close()
	if s.views.removeIf(v, always) {
		time.Sleep(closeGrace) // Let a request that has changed the person's own rights or key send its response.
	}
	v.cancel()
}

// watch returns when a view has been dropped, has been idle for long, or no longer has the same rights as its session.
func (s *Server) watch(v *view) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	uncheckedTime := requestTimeout / 2 // Running requests continue for this time while their session cannot be checked.
	for checked := time.Now(); ; {
		select {
		case <-v.dropped.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		if !s.views.removeIf(v, func() bool { return v.users == 0 && now.Sub(v.used) > viewIdleTime }) {
			checked = time.Now() // The next request checks the session before it uses the view.
			continue
		}
		switch err := s.recheck(v, checked.Add(uncheckedTime)); {
		case err == nil:
			checked = time.Now()
		case foci.KindOf(err) == foci.Denied, time.Since(checked) >= uncheckedTime:
			return
		}
	}
}

// recheck fails with Denied unless the session still has the rights for which its view was built. It returns by the
// deadline, or when the view is dropped. The lookup then continues in the background, because other requests may share
// it.
func (s *Server) recheck(v *view, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(v.dropped, deadline)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		began := time.Now()
		c, err := s.resolve(ctx, v.session)
		if err == nil && ctx.Err() == nil {
			v.checked.Store(&checkedClient{c, began})
		}
		if err == nil && !v.fits(c) {
			err = foci.Errorf(foci.Denied, "the rights have changed")
		}
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// connect connects to the cluster with a certificate that has the given client name and rights.
func (s *Server) connect(ctx context.Context, name string, allowed rights.Rights) (*peer.Peer, error) {
	creds, err := s.issuer.Delegate(name, allowed)
	if err != nil {
		return nil, err
	}
	l := s.cfg.Peer.Layout()
	p, err := peer.New(peer.Config{
		Mesh:   mesh.Config{Role: foci.RoleTransport, Cluster: l.Cluster, Auth: creds, Network: s.cfg.Peer.Network()},
		Layout: new(layout.Holder), Seeds: seeds(l, s.cfg.Peer.Self().Node), MaxHeld: maxHeldPerView,
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := p.Ready(ctx); err != nil {
		_ = p.Close() // The error from Ready is the one to report.
		return nil, err
	}
	return p, nil
}

// seeds returns the addresses of some nodes of the layout. The given node comes first, if the layout has it.
func seeds(l *layout.Snapshot, first foci.NodeID) (all []route.Remote) {
	add := func(n *layout.Node) {
		for _, a := range n.Addrs {
			all = append(all, a.Remote())
		}
	}
	if n := l.Node(first); n != nil {
		add(n)
	}
	for i := 0; i < len(l.Nodes) && len(all) < maxSeeds; i++ {
		if l.Nodes[i].ID != first {
			add(&l.Nodes[i])
		}
	}
	return all
}
