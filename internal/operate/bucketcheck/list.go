package bucketcheck

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// pageKeys is the number of keys in a page of one backend.
const pageKeys = 256

// listedKey is a key with its state in each group that has listed it.
type listedKey struct {
	name   foci.Name
	states []groupState
}

type groupState struct {
	group foci.Group
	record.ReplicaState
}

// lister merges the listings of the bucket's backends.
type lister struct {
	*replicas
	prefix  string
	after   string // after is the key that was returned last.
	layout  *layout.Snapshot
	cursors []cursor
}

// cursor is the position in one backend's listing.
type cursor struct {
	backend *layout.Backend
	keys    []wire.Listed // keys holds the rest of the page.
	after   string        // after is where the next page begins.
	more    bool
}

// next returns the next key, or nil at the end.
func (l *lister) next(ctx context.Context) (*listedKey, error) {
	for {
		if err := l.fill(ctx); err == errNewLayout {
			l.layout = nil
			continue
		} else if err != nil {
			return nil, err
		}
		if k, more := l.take(); k != nil || !more {
			return k, nil
		}
	}
}

// take removes the lowest key from the cursors. The result is nil if none of the backends that listed the key owns it.
func (l *lister) take() (k *listedKey, more bool) {
	name := foci.Name{Bucket: l.bucket}
	for i := range l.cursors {
		if keys := l.cursors[i].keys; len(keys) > 0 && (name.Key == "" || keys[0].Key < name.Key) {
			name.Key = keys[0].Key
		}
	}
	if name.Key == "" {
		return nil, false
	}
	l.after, k = name.Key, &listedKey{name: name}
	for i := range l.cursors {
		c := &l.cursors[i]
		if len(c.keys) == 0 || c.keys[0].Key != name.Key {
			continue
		}
		if owner, _, _ := l.layout.Owner(c.backend.Group, foci.ObjectID(name)); owner == c.backend.ID {
			k.states = append(k.states, groupState{c.backend.Group, c.keys[0].ReplicaState})
		}
		c.keys = c.keys[1:]
	}
	if len(k.states) == 0 {
		return nil, true
	}
	return k, true
}

// fill fetches a page for each cursor that has run out of keys. It fails with NoQuorum if no backend is left.
func (l *lister) fill(ctx context.Context) error {
	if l.layout == nil {
		l.layout, l.cursors = l.peer.Layout(), nil
		for i := range l.layout.Backends {
			if b := &l.layout.Backends[i]; slices.Contains(l.layout.GroupsOf(l.bucket), b.Group) && l.whyUnlisted(l.layout, b.ID) == nil {
				l.cursors = append(l.cursors, cursor{backend: b, after: l.after, more: true})
			}
		}
	}
	var asking errgroup.Group
	for i := range l.cursors {
		if c := &l.cursors[i]; len(c.keys) == 0 && c.more {
			asking.Go(func() error { return l.page(ctx, c) })
		}
	}
	if err := asking.Wait(); err != nil {
		return err
	}
	var cause error
	for i := range l.cursors {
		if cause = l.failure(l.cursors[i].backend.ID); cause == nil {
			return nil
		}
	}
	return &foci.Error{Kind: foci.NoQuorum, Msg: "no backend of bucket " + l.bucket + " lists its keys", Fix: "run foci node ls to see which nodes are down", Err: cause}
}

// page fetches pages until the cursor has a key or has ended.
func (l *lister) page(ctx context.Context, c *cursor) error {
	for len(c.keys) == 0 && c.more {
		target := wire.Target{Epoch: l.layout.Epoch, Group: c.backend.Group, Backend: c.backend.ID}
		m, _, err := l.call(ctx, c.backend.ID, &wire.List{Target: target, Bucket: l.bucket, Prefix: l.prefix, After: c.after, Limit: pageKeys})
		reply, ok := m.(*wire.ListReply)
		if c.more = ok && reply.More; !ok {
			return err
		}
		end := ""
		if c.keys = reply.Keys; len(c.keys) > 0 {
			end = c.keys[len(c.keys)-1].Key
		}
		if end = cmp.Or(reply.Until, end); c.more && end <= c.after {
			return foci.Errorf(foci.Protocol, "%s returned an invalid page of keys", describeBackend(l.layout, c.backend))
		}
		c.after = end
	}
	return nil
}
