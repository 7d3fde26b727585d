package catalog

import (
	"cmp"
	"context"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/witness"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// CheckWitnesses gives every record its witness, and then lets this process use witnesses; see package witness. It also
// removes the witnesses whose records are gone. It does nothing if the cluster keeps no witnesses.
func (c *Catalog) CheckWitnesses(ctx context.Context) error {
	p := peer.Of(c.session.Client())
	// A replica that serves the listings has at least this layout, so it stores the witnesses of all later writes.
	l := p.Layout()
	if !peer.KeepsWitnesses(l) {
		return nil
	}
	witnesses := map[string]foci.Version{}
	for item, err := range c.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Witnesses}) {
		if err != nil {
			return err
		}
		witnesses[item.Key] = item.Version
	}
	for _, prefix := range reserved.Prefixes(reserved.Witnessed) {
		if err := c.addWitnesses(ctx, prefix, witnesses); err != nil {
			return err
		}
	}
	p.TrustWitnesses(l)
	for key, v := range witnesses {
		if err := c.removeWitness(ctx, key, v); err != nil {
			return err
		}
	}
	return nil
}

// addWitnesses updates the witness of each record with the given key prefix to that record's version, and deletes those
// witnesses from the listed map.
func (c *Catalog) addWitnesses(ctx context.Context, prefix string, listed map[string]foci.Version) error {
	p := peer.Of(c.session.Client())
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(8)
	// A tombstone needs a witness too, because a replica may have missed the remove.
	for item, err := range c.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix, Removed: true}) {
		if err != nil {
			return cmp.Or(eg.Wait(), err)
		}
		name, ok := witness.Of(foci.Name{Bucket: reserved.Bucket, Key: item.Key})
		isCurrent := !listed[name.Key].Less(item.Version)
		delete(listed, name.Key)
		if !ok || isCurrent && p.TrustsWitnesses() {
			continue
		}
		eg.Go(func() error {
			// An interrupted check may have left the witness on only one replica. Unlike a listing, a read copies it to a quorum.
			if info, err := c.session.Stat(ctx, name); err == nil && !info.Version.Less(item.Version) {
				return nil
			}
			return p.StoreWitness(ctx, witness.Put(name, item.Version), wire.AccessObject)
		})
	}
	return eg.Wait()
}

// removeWitness removes version v of a witness, unless its record exists on any replica or may still arrive.
func (c *Catalog) removeWitness(ctx context.Context, key string, v foci.Version) error {
	if c.now().Sub(time.Unix(0, v.Time)) < witness.Grace {
		return nil
	}
	if err := restoring.Refuse(ctx, c.session); err != nil { // A restore writes old versions.
		return err
	}
	all := c.session.With(client.SessionOptions{Read: foci.All})
	o, err := all.StatChange(ctx, reserved.Bucket, client.Change{Key: strings.TrimPrefix(key, reserved.Witnesses)})
	if err != nil || !o.Newest.IsZero() {
		return err
	}
	removal := witness.Removal(foci.Name{Bucket: reserved.Bucket, Key: key}, v)
	return peer.Of(c.session.Client()).StoreWitness(ctx, removal, wire.AccessObject)
}
