package portal

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
)

const (
	// maxAPIRequests limits the running requests of all tokens, and also the number of connections. A request that is
	// within the limit therefore always finds a free slot in the pool, or an idle connection to replace.
	maxAPIRequests      = 64
	maxRequestsPerToken = 16
	tokenIdleTime       = time.Minute
)

var errTooManyCalls = foci.Errorf(foci.Busy, "too many API requests are running, or the node is stopping; try again")

// tokenConn is the connection of one token to the cluster.
type tokenConn struct {
	name  string
	close context.CancelFunc
	idle  *time.Timer // idle removes the connection unless a request is using it.

	ready chan struct{} // ready is closed after peer or err has been set.
	peer  *peer.Peer
	err   error

	requests int // requests counts the running requests; guarded by the pool's mutex.
}

// tokenConns is the pool of the tokens' connections.
type tokenConns struct {
	connect func(ctx context.Context, name string) (*peer.Peer, error)
	running sync.WaitGroup

	mu       sync.Mutex
	byName   map[string]*tokenConn // guarded by mu
	requests int                   // guarded by mu
	closed   bool                  // guarded by mu
}

// acquire counts a request, and returns the connection that has the given client name. The caller must wait until the
// connection is ready, and must release it.
func (p *tokenConns) acquire(name string) (*tokenConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.byName[name]
	if p.closed || p.requests >= maxAPIRequests || c != nil && c.requests >= maxRequestsPerToken {
		return nil, errTooManyCalls
	}
	if c == nil {
		c = p.open(name)
	}
	c.requests++
	p.requests++
	return c, nil
}

// open adds a connection. The caller holds p.mu.
func (p *tokenConns) open(name string) *tokenConn {
	for _, other := range p.byName {
		if len(p.byName) >= maxAPIRequests && other.requests == 0 {
			p.remove(other)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &tokenConn{name: name, close: cancel, ready: make(chan struct{})}
	c.idle = time.AfterFunc(tokenIdleTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if c.requests == 0 {
			p.remove(c)
		}
	})
	if p.byName == nil {
		p.byName = map[string]*tokenConn{}
	}
	p.byName[name] = c
	p.running.Go(func() { p.run(ctx, c) })
	return c
}

// run connects, and closes the connection when ctx ends. A failed connection leaves the pool, so the next request tries again.
func (p *tokenConns) run(ctx context.Context, c *tokenConn) {
	c.peer, c.err = p.connect(ctx, c.name)
	if c.err != nil {
		p.mu.Lock()
		p.remove(c)
		p.mu.Unlock()
		close(c.ready)
		return
	}
	close(c.ready)
	<-ctx.Done()
	_ = c.peer.Close() // No request is left to report an error to.
}

func (p *tokenConns) release(c *tokenConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.requests--
	p.requests--
	if p.byName[c.name] == c {
		c.idle.Reset(tokenIdleTime)
	}
}

// remove takes a connection out of the pool, which makes its goroutine close it. The caller holds p.mu.
func (p *tokenConns) remove(c *tokenConn) {
	if p.byName[c.name] == c {
		delete(p.byName, c.name)
	}
	c.idle.Stop()
	c.close()
}

// close closes all connections, and refuses further requests.
func (p *tokenConns) close() {
	p.mu.Lock()
	p.closed = true
	for _, c := range p.byName {
		p.remove(c)
	}
	p.mu.Unlock()
	p.running.Wait()
}
