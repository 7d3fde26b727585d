package cryptrepo

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/remote/recovery"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Keys holds the keys that a recovery key has unsealed.
type Keys struct {
	// Cluster holds the keys that the nodes trusted when the backup ended. The first key was the signing key.
	Cluster []auth.Key
	// Older holds the other cluster keys that the repository has seen. They may have been retired after a theft, so
	// they must be used only to decrypt secrets.
	Older []auth.Key
	// Masters holds all generations of the master keys, beginning with those of the backup. It may be nil.
	Masters *keyring.Masters
	// S3Authority is the authority for S3, sealed with the keys in Cluster. It may be nil.
	S3Authority *layout.Authority
	// IsOfOtherKey reports that the backup's own set of keys is sealed to another recovery key. For the newest backup,
	// this means that the given recovery key has been replaced. The keys in Cluster and S3Authority may then have been
	// retired after a theft.
	IsOfOtherKey bool

	key    *recoverykey.Key
	bundle *recoverykey.Bundle
}

// unsealAll returns the sets of keys that a recovery key opens, newest first.
func unsealAll(ctx context.Context, raw repo.Store, k *recoverykey.Key) ([]*recoverykey.Bundle, error) {
	names, err := listSets(ctx, raw)
	if err != nil {
		return nil, err
	}
	var all []*recoverykey.Bundle
	for _, name := range names {
		contents, err := contentsOf(ctx, raw, name, recoverykey.MaxBundle)
		if err != nil {
			return nil, err
		}
		for _, sealed := range contents {
			if b, err := k.Unseal(sealed); err == nil {
				all = append(all, b)
			}
		}
	}
	slices.SortFunc(all, func(a, b *recoverykey.Bundle) int { return b.Sealed.Compare(a.Sealed) })
	return all, nil
}

// Keys returns the keys for the restore of a backup. The newest set of keys stands in for the backup's own set if that
// set is damaged, or is sealed to a replaced recovery key. Keys returns nil unless the repository was opened with a
// recovery key.
func (r *Repository) Keys(ctx context.Context, backup string) (*Keys, error) {
	if r.key == nil {
		return nil, nil
	}
	bundles, err := unsealAll(ctx, r.keyed.Store, r.key)
	if err != nil {
		return nil, err
	}
	sealed, err := r.keyed.readSealed(ctx, backup)
	if err != nil && !isUnusable(err) {
		return nil, err
	}
	keys := &Keys{key: r.key}
	if sealed != nil {
		own, err := r.key.Unseal(sealed.Age)
		keys.IsOfOtherKey = err != nil // The repository's key has authenticated the file, so damage cannot be the cause.
		if err == nil {
			bundles = slices.Insert(bundles, 0, own)
		}
	}
	// A set from another repository may belong to another cluster that has the same recovery key.
	bundles = slices.DeleteFunc(bundles, func(b *recoverykey.Bundle) bool { return !slices.Equal(b.RepositoryKey, r.keyed.key) })
	for _, b := range bundles {
		if err := keys.add(b); err != nil {
			return nil, foci.Errorf(foci.Corrupt, "the sealed keys of %v are malformed: %v", r, err)
		}
	}
	return keys, nil
}

func (k *Keys) add(b *recoverykey.Bundle) error {
	clusterKeys, err := auth.ParseKeys([]byte(b.ClusterKey))
	if err != nil {
		return err
	}
	if k.bundle == nil {
		k.bundle, k.Cluster, k.S3Authority = b, clusterKeys, b.S3Authority
	}
	for _, key := range clusterKeys {
		if !slices.Contains(k.Cluster, key) && !slices.Contains(k.Older, key) {
			k.Older = append(k.Older, key)
		}
	}
	if b.MasterKeys == "" {
		return nil
	}
	masters, err := keyring.Parse([]byte(b.MasterKeys))
	k.Masters = k.Masters.Join(masters)
	return err
}

// Recipient returns the public half of the recovery key that has unsealed the keys, or "" if k is empty.
func (k *Keys) Recipient() string {
	if k.key == nil {
		return ""
	}
	return k.key.Recipient()
}

// Inherit lets a restored cluster keep using the repositories of the original cluster; see [recovery.Inherit]. The file
// holds the key of the restored cluster.
func (k *Keys) Inherit(ctx context.Context, cl *client.Client, clusterKeyFile string) error {
	return recovery.Inherit(ctx, cl, clusterKeyFile, k.key, k.bundle)
}
