package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/keeper"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// This file creates and rotates data keys. Three invariants keep stored data readable:
//
//  1. A record is encrypted only with a data key of a committed layout.
//  2. No layout change removes a data key.
//  3. A data key is wrapped only by a master key that every node has reported.
//
// Each operation is a single layout change, so an interrupted operation has either happened or not.

// maxLayoutFetches limits the layouts that a recovery of the keepers holds in memory at once.
const maxLayoutFetches = 8

// errKeysUnchanged aborts a layout change that would change no key.
var errKeysUnchanged = errors.New("the layout already has the keys")

// Keys returns the node's key ring.
func (n *Node) Keys() *keyring.Ring { return n.keys }

// keyCheck asks the nodes for their master keys, at most once for one layout change.
type keyCheck struct {
	ctx     context.Context
	ls      *layoutService
	layout  *layout.Snapshot
	reports []peer.KeyReport
}

// agreed returns the newest generation of a master key if all nodes have it.
func (c *keyCheck) agreed(name string) (keyring.Master, error) {
	if err := keyring.CheckName(name); err != nil {
		return keyring.Master{}, err
	}
	if c.reports == nil {
		c.reports = c.ls.peer.Load().KeyReports(c.ctx, c.layout.Nodes)
	}
	return peer.AgreedKey(c.reports, name)
}

// firstKey returns a new data key if the layout has none for the name, and otherwise nothing.
func (c *keyCheck) firstKey(name string) ([]keyring.DataKey, error) {
	if c.layout.CurrentKey(name) != nil {
		return nil, nil
	}
	master, err := c.agreed(name)
	if err != nil {
		return nil, err
	}
	d, err := c.ls.keys.Masters().NewDataKey(master)
	return []keyring.DataKey{d}, err
}

// rotated rewraps the data keys of a name with the newest generation of the master key. It also adds a new current data
// key, so that the former master key, together with an old layout, cannot decrypt later records.
func (c *keyCheck) rotated(name string) (keys []keyring.DataKey, err error) {
	master, err := c.agreed(name)
	if err != nil || !slices.ContainsFunc(c.layout.DataKeys, func(d keyring.DataKey) bool { return d.Name == name && d.Master != master.Fingerprint }) {
		return nil, err
	}
	masters := c.ls.keys.Masters()
	for _, d := range c.layout.DataKeys {
		if d.Name != name {
			continue
		}
		if d, err = masters.Rewrap(d, master.Fingerprint); err != nil {
			return nil, err
		}
		d.Retired = true
		keys = append(keys, d)
	}
	d, err := masters.NewDataKey(master)
	return append(keys, d), err
}

// rotateKey serves an administrator's request to rotate a master key. It commits a layout even if the key is
// already rotated, because only a commit shows that this node's layout is not outdated.
func (ls *layoutService) rotateKey(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return epochOf(ls.changeLayout(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		check := keyCheck{ctx: ctx, ls: ls, layout: l}
		keys, err := check.rotated(q.RotateKey)
		if err != nil {
			return nil, err
		}
		if l.CurrentKey(q.RotateKey) == nil {
			return nil, &foci.Error{
				Kind: foci.NotFound, Where: "master key " + q.RotateKey, Msg: "nothing has been encrypted under this key, so there is nothing to rotate",
				Fix: "delete the older generations from the master key file; the first encryption uses the newest generation",
			}
		}
		return l.EditKeys().PutKeys(keys)
	}))
}

// keyFailure is a failed attempt to create a data key.
type keyFailure struct {
	name string
	err  error
	at   time.Time
}

// requireKey serves a writer's first use of a master key. The request has the form "bucket/name". requireKey returns the
// epoch of a layout that has the data key.
func (ls *layoutService) requireKey(request string) (foci.Epoch, error) {
	_, name, _ := strings.Cut(request, "/")
	if ls.keeper.Load() == nil {
		return 0, errStarting
	}
	if err := ls.checkOwnKey(name); err != nil {
		return 0, err
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ls.running, changeTimeout)
	defer cancel()
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return 0, err
	}
	defer leave()
	if f := ls.keyFailed; f.name == name && f.at.After(began) { // Requests that waited for the same check share its result.
		return 0, f.err
	}
	next, err := ls.changeLayout(ctx, true, "first use of master key "+name, func(l *layout.Snapshot) (*layout.Layout, error) {
		if l.CurrentKey(name) != nil {
			return l.Layout, errKeysUnchanged
		}
		check := keyCheck{ctx: ctx, ls: ls, layout: l}
		keys, err := check.firstKey(name)
		if err != nil {
			return nil, err
		}
		return l.EditKeys().PutKeys(keys)
	})
	if err != nil && !errors.Is(err, errKeysUnchanged) {
		ls.keyFailed = keyFailure{name, err, time.Now()}
		return 0, err
	}
	return next.Epoch, nil
}

// checkOwnKey refuses an unknown name without asking the other nodes. Any writer can send such names, and must
// not be able to hold up other layout changes with them.
func (ls *layoutService) checkOwnKey(name string) error {
	if l := ls.layout.Load(); l == nil || l.CurrentKey(name) != nil {
		return nil
	}
	ls.keyFile.reload()
	if _, has := keyring.Newest(ls.keys.Masters().List(), name); has {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: "master key " + foci.Clip(name), Msg: "node " + ls.nameOf(ls.self) + " has no master key of this name",
		Fix: "use a name that foci master-key ls lists for every node, or create the key with foci master-key create",
	}
}

// withBucketKeys returns the layout to which changes of buckets apply. That layout has a data key
// for each new default encryption.
func (ls *layoutService) withBucketKeys(ctx context.Context, l *layout.Snapshot, changes []*layout.BucketChange) (*layout.Layout, error) {
	base, check := l.Layout, keyCheck{ctx: ctx, ls: ls, layout: l}
	for _, c := range changes {
		if c.Encryption == nil || *c.Encryption == "" || base.CurrentKey(*c.Encryption) != nil {
			continue
		}
		keys, err := check.firstKey(*c.Encryption)
		if err != nil {
			return nil, err
		}
		base = base.EditKeys().WithKeys(keys)
	}
	return base, nil
}

// checkAddedKeys fails if a new node is known to lack a master key that the layout uses.
func (ls *layoutService) checkAddedKeys(l *layout.Snapshot, added []layout.Node) error {
	if len(l.DataKeys) == 0 {
		return nil
	}
	for _, r := range ls.peer.Load().KeyReports(ls.running, added) {
		for _, need := range l.MasterKeys() {
			if r.Err == nil && !keyring.Has(r.MasterKeys, need.Fingerprint) {
				return &foci.Error{
					Kind: foci.Invalid, Where: "node " + foci.Clip(r.Node),
					Msg: fmt.Sprintf("the node lacks master key %q with fingerprint %v, which this cluster uses", need.Name, need.Fingerprint),
					Fix: "copy the master key file to the node, set encryption.master_key_file in foci.toml, and reload the node; then add it",
				}
			}
		}
	}
	return nil
}

// withAllKeys returns a copy of l that also has the data keys and the revocations of the other nodes' layouts. A recovery
// of the keepers discards those layouts, but the records that were written under them stay.
func (ls *layoutService) withAllKeys(ctx context.Context, l *layout.Layout, o *keeper.Outlook) (*layout.Layout, error) {
	var mu sync.Mutex // guards l
	var eg errgroup.Group
	eg.SetLimit(maxLayoutFetches)
	for _, id := range o.Up {
		if id == ls.self {
			continue
		}
		eg.Go(func() error {
			other, err := ls.peer.Load().LayoutOf(ctx, id)
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				l = l.EditKeys().WithKeysOf(other, ls.keys.Masters().List())
				if slices.ContainsFunc(o.Diverged, func(d keeper.Diverged) bool { return d.Node == id }) {
					l = l.WithRevocationsOf(other)
				}
			} else if slices.ContainsFunc(o.Diverged, func(d keeper.Diverged) bool { return d.Node == id && !d.Lost }) {
				return &foci.Error{Kind: foci.Busy, Msg: "cannot read the layout of node " + ls.nameOf(id) + ", which may hold data keys", Err: err, Fix: "try again"}
			}
			return nil
		})
	}
	err := eg.Wait()
	return l, err
}
