package s3

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// A request needs several cached records, such as its user and the bucket's policy. Between distant sites, each expired
// record costs a round trip. A server therefore remembers its recent visitors, and fills the caches in two ways:
//
//  1. When a visitor returns, all expired records are read concurrently.
//  2. With Config.KeepWarm, the records are read again before they expire.
//
// Both mechanisms only fill caches, and never extend a record's lifetime. The request still makes every lookup itself.

const (
	// maxVisitors limits the memory and the background reads for visitors.
	maxVisitors = 128
	// refreshEvery is half the cache TTL, so a refresh can finish before the entry expires.
	refreshEvery = reserved.CacheTime / 2
)

// visitorKey names a visitor. The access key is empty for anonymous requests.
type visitorKey struct{ accessKey, bucket string }

// visitor is an access key that has made an authorized request for an object in a bucket.
type visitor struct {
	visitorKey
	identity  *account.Identity
	seen      time.Time // seen is the time of the last authorized request.
	preloaded time.Time // preloaded is the time at which a request last read the records.
}

// visitors holds the recent visitors of a server. It is safe for concurrent use, and its mutex is never held with another lock.
type visitors struct {
	mu  sync.Mutex
	all map[visitorKey]*visitor // guarded by mu
}

// note records an authorized request. If the table is full, a new visitor replaces an arbitrary visitor.
func (vs *visitors) note(key visitorKey, c *account.Client, now time.Time) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if v := vs.all[key]; v != nil {
		v.seen = now
		return
	}
	if vs.all == nil {
		vs.all = map[visitorKey]*visitor{}
	}
	for other := range vs.all {
		if len(vs.all) < maxVisitors {
			break
		}
		delete(vs.all, other)
	}
	own := visitorKey{strings.Clone(key.accessKey), strings.Clone(key.bucket)} // A substring would keep the request's headers alive.
	identity := c.Identity
	vs.all[own] = &visitor{visitorKey: own, identity: &identity, seen: now, preloaded: now}
}

// due returns a visitor whose records have expired. It returns each visitor at most once per cache TTL, which limits
// the reads that requests with a wrong signature can cause.
func (vs *visitors) due(key visitorKey, now time.Time) (visitor, bool) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	v := vs.all[key]
	if v == nil || now.Sub(v.preloaded) < reserved.CacheTime {
		return visitor{}, false
	}
	v.preloaded = now
	return *v, true
}

// since returns the visitors that were seen after t.
func (vs *visitors) since(t time.Time) (recent []visitor) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, v := range vs.all {
		if v.seen.After(t) {
			recent = append(recent, *v)
		}
	}
	return recent
}

// visitorKey returns the key of the request's visitor. It reports false unless the request reads or puts an object.
func (c *call) visitorKey() (visitorKey, bool) {
	key := visitorKey{bucket: c.req.Bucket}
	if c.req.Claim != nil {
		key.accessKey = c.req.Claim.AccessKey
	}
	op := c.req.Op.Name
	return key, (op == "GetObject" || op == "HeadObject" || op == "PutObject") && !account.IsLink(key.accessKey)
}

// preload starts to read the expired records of a returning visitor. The request's signature is not verified yet.
func (c *call) preload() {
	if key, ok := c.visitorKey(); ok {
		if v, ok := c.server.visitors.due(key, c.req.Now()); ok {
			c.server.warm(c.req.Context(), &c.preloads, v, c.req.Op.Name == "PutObject")
		}
	}
}

// noteVisitor remembers the client of an authorized request.
func (c *call) noteVisitor() {
	if key, ok := c.visitorKey(); ok {
		c.server.visitors.note(key, c.req.Client, c.req.Now())
	}
}

// warm starts a goroutine in wg for each record that the visitor's gets need, and optionally for the records that its
// puts need. It ignores errors, because they are not cached: a request that needs the record reads it again.
func (s *Server) warm(ctx context.Context, wg *sync.WaitGroup, v visitor, forPuts bool) {
	if v.accessKey != "" && !account.IsSession(v.accessKey) { // A session cannot be found without its token.
		wg.Go(func() { _, _ = s.cfg.Clients.Find(ctx, v.accessKey, s.cfg.Now()) })
	}
	s.throttle.Preload(ctx, wg, v.identity, v.bucket)
	s.catalog.Preload(ctx, wg, v.bucket, forPuts)
}

// keepWarm refreshes the records of recent visitors until the server is closed.
func (s *Server) keepWarm() {
	ticker := time.NewTicker(refreshEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-s.running.Done():
			return
		}
		done := make(chan struct{})
		go func() { // The cache's reads cannot be canceled, and must not delay Close.
			defer close(done)
			s.refresh()
		}()
		select {
		case <-done:
		case <-s.running.Done():
			return
		}
	}
}

// refresh reads the records of the visitors that were seen within Config.KeepWarm.
func (s *Server) refresh() {
	var wg sync.WaitGroup
	for _, v := range s.visitors.since(s.cfg.Now().Add(-s.cfg.KeepWarm)) {
		s.warm(ttlcache.Refreshing(s.running), &wg, v, true)
	}
	wg.Wait()
}
