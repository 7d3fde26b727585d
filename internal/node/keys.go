package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/keyring"
)

// This file creates and rotates data keys. Three invariants keep stored data readable:
//
//  1. A record is encrypted only with a data key of a committed layout.
//  2. No layout change removes a data key.
//  3. A data key is wrapped only by a master key that every node has reported.
//
// Each operation is a single layout change, so an interrupted operation has either happened or not.

// errKeysUnchanged ends a layout change that has nothing to do.
var errKeysUnchanged = errors.New("the layout already has the keys")

// Keys returns the node's key ring.
func (n *Node) Keys() *keyring.Ring { return n.keys }

// SetMasterKeys replaces the master keys with those of a reloaded file. If readErr is not nil, or if m lacks a
// key that is in use, the node keeps its keys, and reports the returned error in its status.
func (n *Node) SetMasterKeys(m *keyring.Masters, readErr error) error {
	err := readErr
	if err == nil {
		err = n.keys.SetMasters(m)
	}
	n.keyFileErr.Store(&err)
	n.logMissingKeys()
	return err
}

// useDataKeys unwraps the data keys of a layout. It must be called before the node serves under the layout.
func (e *env) useDataKeys(l *layout.Layout) {
	e.keys.SetDataKeys(l.DataKeys)
	e.logMissingKeys()
}

func (e *env) logMissingKeys() {
	if err := e.keys.Check(); err != nil && e.cfg.Role == foci.RoleData {
		e.log.Error("this node cannot read or write some encrypted objects", "err", err)
	}
}

// describeKeys adds the state of the master keys to s.
func (e *env) describeKeys(s *status.Node) {
	s.MasterKeys = e.keys.Masters().List()
	if err := e.keys.Check(); err != nil && e.cfg.Role == foci.RoleData {
		s.KeyError = err.Error()
	}
	if err := e.keyFileErr.Load(); err != nil && *err != nil {
		s.KeyFileError = (*err).Error()
	}
}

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
		p := c.ls.peer.Load()
		if err := p.CheckProtection(c.ctx, c.layout); err != nil {
			return keyring.Master{}, err
		}
		c.reports = p.KeyReports(c.ctx, c.layout.Nodes)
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

// rotated rewraps the data keys of a name with the newest generation of the master key. It also adds a new
// current data key, so that the former master key, together with an old layout, cannot open later records.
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
	next, err := ls.changeLayout(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		check := keyCheck{ctx: ctx, ls: ls, layout: l}
		keys, err := check.rotated(q.RotateKey)
		if err != nil {
			return nil, err
		}
		if l.CurrentKey(q.RotateKey) == nil {
			return nil, &foci.Error{
				Kind: foci.NotFound, Where: "master key " + q.RotateKey, Msg: "nothing has been encrypted under this key, so there is nothing to rotate",
				Fix: "delete the older generations from the master key file; the first use takes the newest generation",
			}
		}
		return l.PutKeys(keys)
	})
	if err != nil {
		return nil, err
	}
	return &status.Change{Epoch: next.Epoch}, nil
}

// keyFailure is a failed attempt to create a data key.
type keyFailure struct {
	name string
	gateFailure
}

// requireKey serves a writer's first use of a master key. The request has the form "bucket/name", and an empty
// name only enables encryption. requireKey returns the epoch of a layout that has the data key.
func (ls *layoutService) requireKey(request string) (foci.Epoch, error) {
	_, name, _ := strings.Cut(request, "/")
	if ls.keeper.Load() == nil {
		return 0, errStarting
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
	why := "all nodes support encryption"
	if name != "" {
		why = "first use of master key " + name
	}
	next, err := ls.changeLayout(ctx, true, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		if l.Protection && (name == "" || l.CurrentKey(name) != nil) {
			return l.Layout, errKeysUnchanged
		}
		if name == "" {
			if err := ls.peer.Load().CheckProtection(ctx, l); err != nil {
				return nil, err
			}
			return l.EnableProtection()
		}
		check := keyCheck{ctx: ctx, ls: ls, layout: l}
		keys, err := check.firstKey(name)
		if err != nil {
			return nil, err
		}
		return l.PutKeys(keys)
	})
	if err != nil && !errors.Is(err, errKeysUnchanged) {
		ls.keyFailed = keyFailure{name, gateFailure{err, time.Now()}}
		return 0, err
	}
	return next.Epoch, nil
}

// withBucketKey returns the layout to which a change of a bucket's settings applies. That layout has a data key
// for the bucket's new default encryption.
func (ls *layoutService) withBucketKey(ctx context.Context, l *layout.Snapshot, c *layout.BucketChange) (*layout.Layout, error) {
	if c.Encryption == nil || *c.Encryption == "" {
		return l.Layout, nil
	}
	check := keyCheck{ctx: ctx, ls: ls, layout: l}
	keys, err := check.firstKey(*c.Encryption)
	if err != nil {
		return nil, err
	}
	return l.WithKeys(keys), nil
}
