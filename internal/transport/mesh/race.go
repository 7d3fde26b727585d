package mesh

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/stream"
)

const (
	// raceStagger is how long an attempt runs before the next candidate is tried in parallel.
	raceStagger = 250 * time.Millisecond
	// guessTimeout limits the TCP connect to a location. A wrong location therefore delays the
	// failure of a dial only briefly.
	guessTimeout = time.Second
	// guessFirstFor applies after a location has connected sooner than the advertised address. For this long, the link
	// dials a location first. Without this head start, every new channel would wait for raceStagger.
	guessFirstFor = time.Minute
)

// candidate is an address that a race may try.
type candidate struct {
	addr route.Address
	// location is the source of addr. It is zero for the address that the link has chosen.
	location wire.Location
}

func (c candidate) isGuess() bool { return c.location.IP.IsValid() }

// attemptResult is the result of dialling one candidate.
type attemptResult struct {
	candidate
	ch  *stream.Client
	err error
}

// A race opens one channel to a peer that advertises a DNS name, which may resolve to an old IP address
// or not at all. As in Happy Eyeballs (RFC 8305), the race starts with one candidate, and adds the next
// when an attempt fails or raceStagger passes. The first complete handshake wins.
//
//  1. The candidates are the address that the link has chosen, and the peer's locations in the same
//     route table. A location that arrives during the race joins it, so a dial that hangs on an old IP
//     address does not delay the channel.
//  2. A location wins only if the expected node responds from a listener in that route table.
//  3. The link's state machine sees one dial of the chosen address. If all attempts fail, the state machine gets the
//     error of that address, so a wrong location leaves no trace in the link's state.
type race struct {
	link   *Link
	slot   link.Slot
	chosen route.Address
	tried  []candidate

	mu        sync.Mutex
	connected []string // connected lists the remote ends that attempts have reached; guarded by mu.
}

// openChannel opens a channel to the link's peer at an address, or at a location that stands in for it.
func (l *Link) openChannel(ctx context.Context, slot link.Slot, addr route.Address) (*stream.Client, error) {
	if names, _ := l.names(addr); len(names) == 0 {
		return l.mesh.open(ctx, addr, l.node, slot.Class, slot.Index)
	}
	release, err := l.mesh.reserveDial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer release()
	r := race{link: l, slot: slot, chosen: addr}
	return r.run(ctx)
}

// names returns the DNS names whose locations can be dialed instead of addr, and a Go channel that is closed when the
// peer gets a new location. If addr is an IP address, such as that of a seed, the result has the peer's DNS names in
// the same route table. Such an address is as likely to be out of date as those names.
func (l *Link) names(addr route.Address) (names []route.Address, located <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if addr.IsName() {
		return []route.Address{addr}, l.located
	}
	names = slices.DeleteFunc(l.machine.Addrs(), func(a route.Address) bool { return a.Table != addr.Table || !a.IsName() })
	return names, l.located
}

// run returns the first channel that opens. All attempts have ended when run returns.
func (r *race) run(ctx context.Context) (*stream.Client, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan attemptResult)
	var stagger <-chan time.Time // nil if the next candidate is due
	var failure error
	for running := 0; ; {
		names, located := r.link.names(r.chosen)
		if c, ok := r.next(names); ok && stagger == nil {
			r.tried = append(r.tried, c)
			running++
			stagger = time.After(raceStagger)
			go func() {
				ch, err := r.attempt(ctx, c)
				results <- attemptResult{c, ch, err}
			}()
		}
		if running == 0 {
			return nil, failure
		}
		select {
		case <-located:
		case <-stagger:
			stagger = nil
		case result := <-results:
			running--
			stagger = nil
			if result.err == nil {
				cancel()
				discard(results, running)
				r.won(result.candidate, &result.ch.Peer)
				return result.ch, nil
			}
			if !result.isGuess() {
				failure = result.err
			}
		}
	}
}

// discard waits for the results of n canceled attempts, and closes the channels that they have opened.
func discard(results <-chan attemptResult, n int) {
	for range n {
		if late := <-results; late.err == nil {
			_ = late.ch.Conn.Close() // nothing was sent on it
		}
	}
}

// next returns the best candidate that has not been tried.
func (r *race) next(names []route.Address) (candidate, bool) {
	all := []candidate{{addr: r.chosen}}
	for _, at := range r.link.mesh.Locations(r.link.node) {
		for _, name := range names {
			if addr, ok := name.At(at); ok && addr != r.chosen && !r.reached(addr) {
				all = append(all, candidate{addr, at})
			}
		}
	}
	if len(all) > 1 && len(r.tried) == 0 && r.link.guessesFirst(r.chosen) {
		return all[1], true
	}
	for _, c := range all {
		if !slices.Contains(r.tried, c) {
			return c, true
		}
	}
	return candidate{}, false
}

// reached reports whether an attempt has already connected to an IP address and port. A slow handshake
// with the right node must not cause a second handshake.
func (r *race) reached(addr route.Address) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.connected, addr.HostPort())
}

// attempt dials one candidate.
func (r *race) attempt(ctx context.Context, c candidate) (*stream.Client, error) {
	m := r.link.mesh
	limit := m.cfg.Timing.Handshake
	if c.isGuess() {
		limit = guessTimeout
	}
	connecting, cancel := context.WithTimeout(ctx, limit)
	conn, err := m.connect(connecting, c.addr)
	cancel()
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	r.connected = append(r.connected, conn.RemoteAddr().String())
	r.mu.Unlock()
	ch, err := m.greet(ctx, conn, c.addr, r.link.node, r.slot.Class, r.slot.Index)
	if err == nil && c.isGuess() && ch.Peer.Table != c.addr.Table {
		_ = ch.Conn.Close() // nothing was sent on it
		return nil, foci.Errorf(foci.NoRoute, "%s belongs to route table %d, not %d", c.addr.HostPort(), ch.Peer.Table, c.addr.Table)
	}
	return ch, err
}

// won records the candidate that has opened the channel. The IP address of a seed does not become a
// location, because it may belong to a load balancer that leads to another node next time.
func (r *race) won(c candidate, peer *Identity) {
	l := r.link
	if c.isGuess() || c.addr.IsName() {
		l.mesh.locatePeer(peer, route.Answered)
	}
	if c == r.tried[0] {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !c.isGuess() {
		delete(l.guessFirst, r.chosen.Table)
		return
	}
	l.guessFirst[r.chosen.Table] = l.now() + guessFirstFor
}

// guessesFirst reports whether the link dials a location before the given address.
func (l *Link) guessesFirst(addr route.Address) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now() < l.guessFirst[addr.Table]
}
