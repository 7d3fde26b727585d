package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// omitUnsealedKeys makes a backup incomplete if its encrypted repository may lack a master key that the backup needs. The
// recovery key alone could then not restore the backup.
//
// A backup run cannot decrypt the sealed sets of keys, but those sets are never deleted. So if an earlier backup names
// a master key and does not list that key as an omission, some set must contain the key.
func (b *updating) omitUnsealedKeys(ctx context.Context, store repo.Store, m *archive.Description) error {
	lacking, err := b.keysThatNodesLack(ctx, m.DataKeys)
	lacking = slices.DeleteFunc(lacking, func(d keyring.DataKey) bool { return !b.mayNeed(m, d.Name) })
	if err != nil || len(lacking) == 0 {
		return err
	}
	earlier, err := repo.List(ctx, store)
	if err != nil {
		return err
	}
	for _, d := range lacking {
		o := archive.Omission{Text: fmt.Sprintf("master key %s with fingerprint %v is not in the backup, because a node lacks that key", d.Name, d.Master)}
		hasKey := func(e repo.Backup) bool {
			return e.Complete && e.Manifest != nil && !slices.Contains(e.Manifest.Omissions, o) &&
				slices.ContainsFunc(e.Manifest.DataKeys, func(k keyring.DataKey) bool { return k.Master == d.Master })
		}
		if !slices.ContainsFunc(earlier, hasKey) && !slices.Contains(b.omissions, o) {
			b.failures.add(errors.New(b.omit("", "%s", o.Text) + "; put the key back into the master key file of every node, and create a new backup"))
		}
	}
	return nil
}

// mayNeed reports whether a restore may need a master key. A lost key that encrypts no data must not make every backup
// incomplete. The files that are shared with a parent backup may be encrypted under any key.
func (b *updating) mayNeed(m *archive.Description, name string) bool {
	_, isNeeded := b.usedKeys.Load(name)
	b.draft.Update(func(now *repo.Manifest) { isNeeded = isNeeded || now.Parent != "" })
	for _, s := range m.Settings {
		isNeeded = isNeeded || s.Encryption == name
	}
	return isNeeded
}

// keysThatNodesLack returns the needed data keys whose master keys may be missing from the sealed set. If some node has
// all the master keys, that node seals the set, and the result is empty. Otherwise any node may seal the set, so the
// result has each key that any responding node lacks.
func (b *updating) keysThatNodesLack(ctx context.Context, needed []keyring.DataKey) (lacking []keyring.DataKey, err error) {
	if len(needed) == 0 {
		return nil, nil
	}
	err = b.retry(ctx, func() string { return "the list of master keys" }, func(int) error {
		lacking = nil
		err := b.peer.AnyNode(func(id foci.NodeID) error {
			r := b.peer.KeyReports(ctx, []layout.Node{{ID: id}})[0]
			if r.Err != nil {
				return r.Err
			}
			missing := slices.DeleteFunc(slices.Clone(needed), func(d keyring.DataKey) bool { return keyring.Has(r.MasterKeys, d.Master) })
			if len(missing) == 0 {
				lacking = nil
				return nil
			}
			lacking = append(lacking, missing...)
			return foci.Errorf(foci.NotReady, "the node lacks a master key")
		})
		if len(lacking) > 0 {
			return nil
		}
		return err
	})
	return lacking, err
}
