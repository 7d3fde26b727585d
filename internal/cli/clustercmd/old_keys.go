package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/recovery"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/server/s3ca"
	"github.com/foci-store/foci/internal/transport/auth"
)

// This file carries the keys of a lost cluster over to the cluster that replaces it. The old cluster key stays in the
// command's memory:
//
//  1. The nodes get the master keys as a file.
//  2. The command decrypts the key that protects the stored secrets, and encrypts that key again for the nodes.
//  3. The nodes take over the recovery key, and with it the repositories.
//  4. The old key endorses the new key. The result waits for foci confirm-restore; see old_keys_confirm.go.

// oldKeyItem names the held item of step 4.
const oldKeyItem = "old"

// recoverOnNode is the remedy for the steps that need a node's files.
const recoverOnNode = "run foci cluster-key recover on a node, with the same location and key; add --dir if the node has another directory"

// oldKeyFlags are the flags that complement --recovery-key.
type oldKeyFlags struct{ file, dir string }

func (f *oldKeyFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.file, "old-key", "", "`file` with the old cluster's key, for a backup that has no recovery key")
	c.Flags().StringVar(&f.dir, "dir", "", nodeDirUsage)
}

// oldKeys implements [backup.OldKeys].
type oldKeys struct {
	client *client.Client
	node   *nodeFiles // node is nil unless the command runs on a node.

	// signers holds the keys that have signed the clients' credentials. The other keys in the unsealed field are used
	// only to decrypt secrets.
	signers []auth.Key
	// isFromFile reports that the signers field was read from a file, which may belong to another cluster.
	isFromFile bool
	unsealed   *cryptrepo.Keys // unsealed is empty unless the repository was opened with a recovery key.

	notes []string // notes says what was done, and what is left to the operator.
}

// forRestore gathers the old keys for the restore of a backup.
func (f *oldKeyFlags) forRestore(ctx context.Context, l *locationFlags, cl *client.Client, at location, from backup.Source) (*oldKeys, error) {
	var unsealed *cryptrepo.Keys
	if at.repository != nil && at.repository.Kind == cryptrepo.Encrypted {
		// Use the keys of the newest backup. The clients got new credentials at every key rotation, and the key of an
		// older backup may have been retired after a theft.
		id, err := backup.NewestOfCluster(ctx, at.store, backup.Summarize(from).Backup)
		if err == nil {
			unsealed, err = at.keys(ctx, id)
		}
		if err != nil {
			return nil, err
		}
	}
	return f.load(ctx, l.app, &l.Remote, cl, unsealed)
}

// load combines the flags with the keys from a repository, which may be nil.
func (f *oldKeyFlags) load(ctx context.Context, a *command.App, r *command.Remote, cl *client.Client, unsealed *cryptrepo.Keys) (_ *oldKeys, err error) {
	k := &oldKeys{client: cl, unsealed: cmp.Or(unsealed, new(cryptrepo.Keys))}
	if u := k.unsealed; u.IsOfOtherKey { // The keys that a replaced recovery key unseals may have been retired after a theft.
		k.unsealed = &cryptrepo.Keys{Older: slices.Concat(u.Cluster, u.Older), Masters: u.Masters}
		k.notes = append(k.notes, "the cluster's last backup was made under another recovery key, so the given key brings back neither "+
			"credentials nor later keys; run foci cluster-key recover LOCATION --recovery-key FILE on a node, with that other key")
	}
	k.signers = k.unsealed.Cluster
	if k.node, err = findNodeFiles(ctx, a, r, cl, f.dir); err != nil {
		return nil, err
	}
	switch {
	case f.file != "":
		k.signers, err = readClusterKeys(f.file)
		k.isFromFile = true
	case !k.hasBundle() && k.node != nil && k.node.checkSecondKey(false) == nil: // The operator has run foci cluster-key add --old-key.
		k.signers, k.isFromFile = k.node.keys[1:], true
	}
	return k, err
}

// hasBundle reports whether a recovery key has unsealed the keys of a repository.
func (k *oldKeys) hasBundle() bool { return len(k.unsealed.Cluster) > 0 }

// Prepare gives the master keys to this machine's node. It fails if any node lacks a master key that the backup needs.
func (k *oldKeys) Prepare(ctx context.Context, needed []keyring.DataKey) error {
	all := k.unsealed.Masters.List()
	if len(k.nodesLacking(ctx, all)) == 0 {
		return nil
	}
	remedy := "write the keys to a directory with foci cluster-key recover LOCATION --recovery-key FILE --out DIR, " +
		"and append DIR/master.key to the master key file of each node"
	if k.node != nil && k.node.masterKeyFile() != "" {
		path := k.node.masterKeyFile()
		if err := k.appendMasters(path); err != nil {
			return err
		}
		k.notes = append(k.notes, "the master keys of the old cluster are in "+path+"; encrypted objects need that file")
		remedy = "copy " + path + " to the same place on each machine, with the same owner and mode"
	}
	lacking := k.nodesLacking(ctx, all)
	if len(lacking) == 0 {
		return nil
	}
	msg := "these nodes lack the master keys of the old cluster: " + strings.Join(lacking, ", ")
	inUse := slices.DeleteFunc(slices.Clone(all), func(m keyring.Master) bool {
		return !slices.ContainsFunc(needed, func(d keyring.DataKey) bool { return d.Master == m.Fingerprint })
	})
	if len(k.nodesLacking(ctx, inUse)) > 0 {
		return &foci.Error{Kind: foci.PreconditionFailed, Msg: msg, Fix: remedy + "; then run the command again"}
	}
	k.notes = append(k.notes, msg+"; no object needs those keys yet; to use them, "+remedy)
	return nil
}

// nodesLacking makes the nodes read their master keys, and returns the names of the responding nodes that lack a wanted key.
func (k *oldKeys) nodesLacking(ctx context.Context, wanted []keyring.Master) (names []string) {
	if len(wanted) == 0 {
		return nil
	}
	p := peer.Of(k.client)
	for _, r := range p.KeyReports(ctx, p.Layout().Nodes) {
		if r.Err == nil && slices.ContainsFunc(wanted, func(m keyring.Master) bool { return !keyring.Has(r.MasterKeys, m.Fingerprint) }) {
			names = append(names, r.Node)
		}
	}
	return names
}

// appendMasters adds the old master keys to a file, in which they count as older generations.
func (k *oldKeys) appendMasters(path string) error {
	text, err := files.ReadTextFile(files.OS(), path, keyring.MaxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return k.node.write(path, k.unsealed.Masters.Text())
	}
	var present *keyring.Masters
	if err == nil {
		present, err = keyring.Parse(text)
	}
	if err != nil {
		return &foci.Error{Kind: foci.Invalid, Where: path, Msg: "the master keys cannot be added to this file", Err: err}
	}
	if len(present.Join(k.unsealed.Masters).List()) == len(present.List()) {
		return nil
	}
	return k.node.write(path, slices.Concat(text, []byte("\n"), k.unsealed.Masters.Text()))
}

// recoverSecrets reports whether the old keys decrypt any stored secret. It also returns the gateway keys that still no
// node can decrypt.
func (k *oldKeys) recoverSecrets(ctx context.Context, s *client.Session, nodes []peer.NodeStatus) (isFound bool, lost sealing.Lost, err error) {
	if opening := slices.Concat(k.signers, k.unsealed.Cluster, k.unsealed.Older); len(opening) > 0 {
		isFound, err = sealing.Recover(ctx, s, opening)
	}
	if err == nil {
		lost, err = sealing.LostKeys(ctx, s, nodes)
	}
	if foci.KindOf(err) == foci.Corrupt { // Do not fail. A repeated restore would hit the same damage, and the objects matter more.
		k.notes = append(k.notes, "the stored secrets cannot be recovered: "+err.Error())
		err = nil
	}
	return isFound, lost, err
}

// Finish recovers the secrets and the repositories, and stores the held item for the old credentials.
func (k *oldKeys) Finish(ctx context.Context) error {
	s := k.client.Session(client.SessionOptions{})
	nodes, err := peer.Nodes(ctx, k.client)
	if err != nil {
		return err
	}
	isFound, lost, err := k.recoverSecrets(ctx, s, nodes)
	if err != nil {
		return err
	}
	// A cluster that was started with the old key, or without any key, accepts the old credentials anyway.
	k.signers = slices.DeleteFunc(slices.Clone(k.signers), func(key auth.Key) bool { return signsWith(nodes, key) })
	if peer.Of(k.client).IsUnauthenticated() {
		return nil
	}
	if k.isFromFile && !isFound && len(lost) > 0 && len(k.signers) > 0 {
		k.signers = nil // The key probably belongs to another cluster, whose clients must not get access.
		k.notes = append(k.notes, "the given cluster key opens none of the stored secrets, so the key was not used")
	}
	if err := k.inherit(ctx); err != nil {
		return err
	}
	if len(k.signers) == 0 {
		if len(lost) > 0 {
			k.notes = append(k.notes, "the credentials of mounts and clients need the cluster key of the old cluster: "+
				"give it to foci cluster-key recover --old-key FILE, or issue new credentials with foci client-credential")
		}
		return nil
	}
	var content []byte // Without a node's key, the item only makes the confirmation ask about the old key.
	if k.node == nil {
		k.notes = append(k.notes, "this command has not found the cluster key of a node; to bring back the credentials of mounts and clients, "+recoverOnNode)
	} else if content, err = k.signAccess(); err != nil {
		return err
	}
	return held.Put(ctx, s, held.ClusterKey, oldKeyItem, content)
}

// signAccess returns the content of the held item.
func (k *oldKeys) signAccess() (_ []byte, err error) {
	o := oldAccess{RecoveryKey: k.unsealed.Recipient()}
	present := k.node.keys[0]
	if o.Succession, err = auth.Succession(k.signers, present, time.Now()); err != nil {
		return nil, err
	}
	if k.unsealed.S3Authority != nil {
		// The original cluster may have lost its authority's key. The confirmation then says that S3 clients need a new file.
		o.S3Authority, _ = s3ca.Reseal(k.unsealed.S3Authority, k.unsealed.Cluster, present)
	}
	return o.sign(present)
}

func (k *oldKeys) inherit(ctx context.Context) error {
	switch {
	case !k.hasBundle():
		return nil
	case k.node == nil:
		k.notes = append(k.notes, "the cluster cannot add backups to the old cluster's encrypted repositories yet; "+recoverOnNode)
		return nil
	}
	hasOwnKey := recovery.StateOf(k.client) == recovery.Confirmed
	err := k.unsealed.Inherit(ctx, k.client, k.node.Path)
	if err == nil && !hasOwnKey {
		k.notes = append(k.notes, "the given recovery key now opens this cluster's backups too, so keep that file; "+
			"the recovery key from this cluster's first start is not needed")
	}
	return err
}
