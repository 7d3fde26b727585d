package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// neighborhoods revalidates inode pages in bulk.
//
// A long directory listing (ls -l) revisits each inode page after the page's attribute timeout has passed, and would
// then send one request for nearly every file. When several pages with similar numbers expire, the mount lists their
// versions instead. A listing of the store reflects every completed write, so an unchanged version proves as much as a
// read does.
type neighborhoods struct {
	expiries      map[string]*neighborhood // expiries is indexed by [fsformat.PageID.NeighborPrefix].
	expiriesUntil time.Duration            // expiriesUntil is when the counts start again.
}

type neighborhood struct {
	expired int // expired counts the expired pages that calls have asked for.
	listing *task
}

// minExpired is how many pages must expire within one attribute timeout to trigger a listing.
const minExpired = 4

// revalidateInBulk runs before the mount reads a page, and may make that read unnecessary.
func (l *loader) revalidateInBulk(t *task, p *page) {
	timeout := l.cfg.AttrTimeout
	if p.ID.Kind != fsformat.InodePage || !p.revision.exists() || p.wantLease || p.wantContent || timeout == 0 || p.validAt >= l.now-timeout {
		return
	}
	if l.now >= l.expiriesUntil {
		l.expiries, l.expiriesUntil = map[string]*neighborhood{}, l.now+timeout
	}
	prefix := p.ID.NeighborPrefix()
	n := l.expiries[prefix]
	if n == nil {
		n = &neighborhood{}
		l.expiries[prefix] = n
	}
	if n.expired++; n.expired == minExpired {
		n.listing = l.spawn(func(t *task) { l.listVersions(t, prefix) })
	}
	if n.listing != nil {
		// A listing needs more nodes than a read, so the read may succeed while the listing hangs.
		t.wait(func() bool { return n.listing.done }, l.now+min(timeout/4, l.cfg.pollInterval()))
	}
}

// listVersions tries once to revalidate the cached pages whose keys have a prefix.
func (l *loader) listVersions(t *task, prefix string) {
	asked := l.now
	r := t.send(Request{Kind: List, Key: prefix, Limit: listLimit})
	for i, version := range r.Versions {
		id, ok := fsformat.ParsePageKey(r.Keys[i])
		if p := l.cache.pages[id]; ok && p != nil && p.revision.version == version && l.peers.isSettled(p) {
			p.validAt = max(p.validAt, asked)
		}
	}
}
