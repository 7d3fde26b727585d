package membership

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/transport/dns"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	dialTimeout = 10 * time.Second      // covers all addresses of one name
	dialStagger = 30 * time.Millisecond // delay between dials to the addresses of one name
)

// dialSeeds dials all seeds at the same time.
func (d *dialer) dialSeeds() {
	begin := func(remotes []route.Remote, spare bool) {
		for _, r := range remotes {
			n := d.view.addSeed(r, spare)
			d.tasks.Go(func() { d.dialSeed(n, r) })
		}
	}
	begin(d.cfg.Seeds, false)
	begin(d.cfg.Remembered, true)
}

// dialSeed dials a seed whenever it is due. Once the seed responds, the
// resulting link reconnects by itself. The seed is resolved and dialed again
// only when no link is up.
func (d *dialer) dialSeed(n int, r route.Remote) {
	for {
		err := d.dialRemote(r, func(l *mesh.Link, at route.Address) { d.reached(n, l, at) })
		pause := d.view.seedDialled(n, err)
		d.view.notify()
		switch {
		case d.ctx.Err() != nil:
			return
		case errors.Is(err, mesh.ErrSelf):
			d.log.Debug("a seed is this node itself", "seed", r)
			return
		case err != nil:
			d.log.Info("seed cannot be reached", "seed", r, "err", err, "again", pause)
		}
		for due := false; !due; due = d.view.seedDue(n, d.Alone()) {
			if !d.pause(pause) {
				return
			}
		}
	}
}

// reached records the route table in which a seed responded. Unless tables are
// configured, the process uses the tables of all its seeds, in seed order.
func (d *dialer) reached(n int, l *mesh.Link, at route.Address) {
	table, ok := l.TableOf(at)
	if !ok {
		return
	}
	tables, changed := d.view.seedReached(n, table)
	if !changed {
		return
	}
	d.cfg.Host.Prefer(tables)
	d.keepLinks()
	d.cfg.Paths.RoutesChanged()
}

// dialRemote resolves a remote, dials all its addresses, and calls the reached callback for each address that responds.
func (d *dialer) dialRemote(r route.Remote, reached func(*mesh.Link, route.Address)) error {
	found, err := dns.Resolve(d.ctx, r)
	if err != nil {
		return err
	}
	return d.dialAny(found, reached)
}

// dialAny dials addresses concurrently, with a short stagger. The addresses of
// one name may belong to several nodes, or to one node that is reachable at
// only some of them. dialAny fails only if no address responds, and returns
// mesh.ErrSelf only if there is no other error.
func (d *dialer) dialAny(found []route.Address, reached func(*mesh.Link, route.Address)) error {
	ctx, cancel := context.WithTimeout(d.ctx, dialTimeout)
	defer cancel()
	errs := make([]error, len(found))
	var dials sync.WaitGroup
	for i, p := range found {
		if i > 0 && !d.pause(dialStagger) {
			break
		}
		dials.Go(func() {
			errs[i] = d.hedgedDial(ctx, func(ctx context.Context) error { return d.dialAddress(ctx, p, reached) })
		})
	}
	dials.Wait()
	var self error
	failures := errs[:0:0]
	for _, err := range errs {
		switch {
		case err == nil:
			return nil
		case errors.Is(err, mesh.ErrSelf):
			self = err
		default:
			failures = append(failures, err)
		}
	}
	if len(failures) > 0 {
		return errors.Join(failures...)
	}
	return self
}

// dialAddress creates a link to whichever node listens at an address.
func (d *dialer) dialAddress(ctx context.Context, at route.Address, reached func(*mesh.Link, route.Address)) error {
	l, err := d.mesh.Dial(ctx, at, true)
	if err != nil {
		return err
	}
	d.cfg.Links.Add(l)
	d.observe(l.Peer())
	reached(l, at)
	return nil
}

// seedReached records the route table in which a seed has responded. If that changes the tables that
// this process uses, seedReached returns the new tables.
func (v *view) seedReached(n int, table foci.Table) (tables []foci.Table, changed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	tables = v.seeds.Reached(n, table)
	if v.tablesFixed || slices.Equal(tables, v.tables) {
		return nil, false
	}
	v.tables = tables
	return slices.Clone(tables), true
}

func (v *view) addSeed(r route.Remote, spare bool) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.seeds.Add(r, spare)
}

func (v *view) seedDialled(n int, err error) (pause time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.seeds.Dialled(n, err, rand.N)
}

func (v *view) seedDue(n int, alone bool) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.seeds.Due(n, alone)
}

// seedsError returns an error if every seed was dialed and none responded.
func (v *view) seedsError() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.seeds.Hopeless()
}
