package backup

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// sealWith takes the name of an object's master key in the cluster. It returns the name of the master key under which
// the backup encrypts that object. The result is empty if the object is saved in plain text.
func (c *cluster) sealWith(bucket, name string) string {
	return cmp.Or(name, c.peer.Layout().EncryptionOf(bucket))
}

// newKey returns the function that creates the keys of a backup's files.
func (c *cluster) newKey(ctx context.Context) archive.NewKeyFunc {
	return func(name string) (key []byte, wrapped archive.WrappedKey, err error) {
		c.usedKeys.Store(name, true)
		err = c.retry(ctx, func() string { return "master key " + name }, func(int) error {
			d := c.peer.Layout().CurrentKey(name)
			if d == nil {
				return foci.Errorf(foci.NotReady, "the layout has no data key for this master key")
			}
			k, err := c.peer.BackupKey(ctx, d, nil)
			key, wrapped = k.Key, archive.WrappedKey{Name: name, DataKey: d.ID, Wrapped: k.Wrapped}
			return err
		})
		return key, wrapped, err
	}
}

// reloadMasterKeys makes the nodes read their master key files, to which the operator may have just appended
// the backup's keys. A node that fails to do so is reported when a key is needed.
func (r *restoring) reloadMasterKeys(ctx context.Context) {
	if len(r.m.DataKeys) > 0 {
		r.peer.KeyReports(ctx, r.peer.Layout().Nodes)
	}
}

// unwrap returns the function that unwraps the keys of a backup's files. That function also makes sure that
// the new cluster can encrypt the records again.
func (r *restoring) unwrap(ctx context.Context) archive.UnwrapFunc {
	return func(w archive.WrappedKey) (key []byte, err error) {
		at := slices.IndexFunc(r.m.DataKeys, func(d keyring.DataKey) bool { return d.ID == w.DataKey && d.Name == w.Name })
		if at < 0 {
			return nil, foci.Errorf(foci.Corrupt, "the manifest lacks data key %v, which a file of the backup needs", keyring.ID(w.DataKey))
		}
		d := &r.m.DataKeys[at]
		if r.DryRun && keyring.Has(r.Masters.List(), d.Master) {
			return unwrapLocally(r.from, r.Masters, w)
		}
		var missing error
		err = r.retry(ctx, func() string { return "master key " + d.Name }, func(int) error {
			k, err := r.peer.BackupKey(ctx, d, w.Wrapped)
			if key = k.Key; peer.Answered(err) && foci.KindOf(err) == foci.NotReady {
				missing, err = err, nil
			}
			return err
		})
		if missing != nil {
			return nil, &foci.Error{
				Kind: foci.Invalid, Where: r.dir, Err: foci.Cause(missing),
				Msg: "the backup is encrypted under master key " + d.Name + " with fingerprint " + d.Master.String() + ", which the nodes lack",
				Fix: "find the master key file that was in use when the backup ended, append it to the master key file of every node, and run the command again; " +
					"foci cluster-key recover --out gets that file from an encrypted repository",
			}
		}
		if err != nil {
			return nil, err
		}
		return key, r.requireKey(ctx, d.Name)
	}
}

func (r *restoring) requireKey(ctx context.Context, name string) error {
	if r.DryRun { // RequireKey may add a data key to the layout.
		return nil
	}
	return r.peer.RequireKey(ctx, marker.Bucket, name)
}

// requireDefaultKeys makes sure that the new cluster has the master keys of the buckets' default encryption.
func (r *restoring) requireDefaultKeys(ctx context.Context) error {
	for bucket, s := range r.m.Settings {
		if s.Encryption == "" || r.peer.Layout().Buckets[bucket].Encryption != "" {
			continue
		}
		if err := r.requireKey(ctx, s.Encryption); err != nil {
			return &foci.Error{Kind: foci.KindOf(err), Where: "bucket " + bucket, Msg: "its default encryption cannot be restored", Err: err}
		}
	}
	return nil
}
