package s3fault

import (
	"slices"
	"sync/atomic"
)

// Match selects requests. The zero value selects all requests.
type Match struct {
	Ops   []Op                // Ops lists the types of request, or is empty for all types.
	Key   string              // Key selects the requests for one key.
	If    func(*Request) bool // If is a further condition, or nil.
	Skip  int                 // Skip is the number of matching requests that pass first.
	Times int                 // Times is the number of requests that get the fault, or 0 for no limit.
}

// On returns the Match for all requests of the given types.
func On(ops ...Op) Match { return Match{Ops: ops} }

// Rule is a fault that a proxy injects.
type Rule struct {
	match   Match
	fault   Fault
	proxy   *Proxy
	removed chan struct{}
	matched atomic.Int64
	hits    atomic.Int64
}

// Inject applies a fault to the matching requests until the rule is removed. Rules run in the order of their
// creation, until a fault responds.
func (p *Proxy) Inject(m Match, f Fault) *Rule {
	r := &Rule{match: m, fault: f, proxy: p, removed: make(chan struct{})}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rules = append(p.rules, r)
	return r
}

// Down closes all connections, and drops every request until the rule is removed.
func (p *Proxy) Down() *Rule {
	defer p.server.CloseClientConnections()
	return p.Inject(Match{}, Drop)
}

// Clear removes all rules.
func (p *Proxy) Clear() { p.remove(func(*Rule) bool { return true }) }

// Remove ends the fault, and releases the requests that the fault holds.
func (r *Rule) Remove() { r.proxy.remove(func(other *Rule) bool { return other == r }) }

func (p *Proxy) remove(selected func(*Rule) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rules = slices.DeleteFunc(p.rules, func(r *Rule) bool {
		if !selected(r) {
			return false
		}
		close(r.removed)
		return true
	})
}

// Hits returns the number of requests that got the fault.
func (r *Rule) Hits() int { return int(r.hits.Load()) }

// take reports whether a request gets the fault, and counts the request.
func (r *Rule) take(q *Request) bool {
	m := r.match
	if len(m.Ops) > 0 && !slices.Contains(m.Ops, q.Op) || m.Key != "" && m.Key != q.Key || m.If != nil && !m.If(q) {
		return false
	}
	if n := int(r.matched.Add(1)) - m.Skip; n <= 0 || m.Times > 0 && n > m.Times {
		return false
	}
	r.hits.Add(1)
	return true
}
